package recipetest

import (
	"bytes"
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/migrate/regionsync"
	"likectl/migrate/tablecopy"
	"likectl/pkg/jobs/backup"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/suites/storetest"
	"likectl/tiers/tier5"
)

// One table that is divided by slot, and one in the first database.
var (
	_ = tables.Declare(tables.Table{Name: "pins", Home: tables.BySlot, Regions: tables.Seeded, Keys: 3, Columns: []tables.Column{
		{Name: "item_type", Kind: tables.Small},
		{Name: "item_id", Kind: tables.Int},
		{Name: "user_id", Kind: tables.Int, User: true},
		{Name: "note", Kind: tables.Text},
	}})
	_ = tables.Declare(tables.Table{Name: "mutes", Keys: 2, Columns: []tables.Column{
		{Name: "muter_id", Kind: tables.Int, User: true}, {Name: "muted_id", Kind: tables.Int, User: true},
	}})
)

// The sample, as two databases share it: item 2 is in slot 103, and item 1 in slot 149.
var (
	inFirst  = []string{"7 mutes 8", "9 mutes 7", "7 pins 2: c"}
	inSecond = []string{"7 pins 1: a", "8 pins 1: b"}
	halves   = shard.Map{149: 1}
)

func filled(t *testing.T, d database) database {
	d.exec(t, "insert into pins values (1, 1, 7, 'a'), (1, 1, 8, 'b'), (1, 2, 7, 'c'); insert into mutes values (7, 8), (9, 7)")
	return d
}

func (d database) requireRows(t *testing.T, want ...string) {
	t.Helper()
	require.ElementsMatch(t, want, d.texts(t, "select user_id || ' pins ' || item_id || ': ' || note from pins union all select muter_id || ' mutes ' || muted_id from mutes"))
}

func TestBackupAndRestore(t *testing.T) {
	var file bytes.Buffer
	require.NoError(t, backup.Source{
		Databases: []tables.Store{filled(t, openSQLite(t)).Tables()},
		CatchUp:   context.Cause, Slots: func(context.Context) (shard.Map, error) { return shard.Map{}, nil },
	}.Write(t.Context(), &file))
	sum, err := backup.Check(bytes.NewReader(file.Bytes()), new(backup.Progress))
	require.NoError(t, err)
	first, second := openPostgres(t), openPostgres(t)
	target := backup.Target{Databases: []tables.Store{first.Tables(), second.Tables()}, Slots: halves, ItemTypes: first.types}
	require.NoError(t, target.Restore(t.Context(), &file, sum, new(backup.Progress)))
	first.requireRows(t, inFirst...)
	second.requireRows(t, inSecond...)
	_, err = target.Accepts(t.Context(), sum)
	require.ErrorContains(t, err, "has rows in pins")
}

func TestMigrationBetweenEngines(t *testing.T) {
	for _, pair := range [][2]database{{openSQLite(t), openPostgres(t)}, {openPostgres(t), openSQLite(t)}} {
		from, to := filled(t, pair[0]), pair[1]
		c := &tablecopy.Copier{Name: "trial", From: from.Tables(), To: to.Tables(), Tables: tables.All()}
		require.NoError(t, c.Start(t.Context()))
		require.NoError(t, c.Copy(t.Context(), tablecopy.Position{}, func(tablecopy.Page) error { return nil }))
		to.requireRows(t, slices.Concat(inFirst, inSecond)...)
		from.exec(t, "delete from pins where item_id = 1; update pins set note = 'd'; insert into mutes values (1, 2)")
		_, err := c.Drain(t.Context())
		require.NoError(t, err)
		to.requireRows(t, "1 mutes 2", "7 mutes 8", "9 mutes 7", "7 pins 2: d")
	}
}

func TestARegionJoins(t *testing.T) {
	region := func(name string, slots shard.Map, dbs ...sqlstore.Database) *tier5.Stores {
		edges, _ := openSQLite(t).Database.(*sqlite.Store)
		return &tier5.Stores{
			Region: name, Databases: dbs, Slots: slots, Registers: edges.EdgeRegisters(), Log: storetest.NewMemoryLog(1),
			Layout: shard.Layout{Partitions: 1, Stripes: 1}, Flush: func(context.Context) ([]int64, error) { return []int64{0}, nil },
		}
	}
	first, second := openPostgres(t), openPostgres(t)
	_, err := regionsync.Join(t.Context(), region("new", halves, first.Database, second.Database), region("home", shard.Map{}, filled(t, openPostgres(t)).Database), func(int) {})
	require.NoError(t, err)
	first.requireRows(t, inFirst...)
	second.requireRows(t, inSecond...)
}

func TestASlotMoves(t *testing.T) {
	first, second := filled(t, openPostgres(t)), openPostgres(t)
	second.exec(t, "insert into pins values (1, 1, 5, 'left by an earlier move')")
	a, _ := first.Database.(*postgres.Store)
	b, _ := second.Database.(*postgres.Store)
	require.NoError(t, slots.New([]store.SlotMaps{a, b}, store.SlotMap{}).Begin(t.Context()))
	m := slots.Mover{Databases: []slots.Database{a, b}, First: a, Log: storetest.NewMemoryLog(4), Topic: "likes", Settle: time.Millisecond}
	_, err := m.Move(t.Context(), slots.Want{Slots: shard.Set{149: true}, Target: 1})
	require.NoError(t, err)
	for _, db := range []database{first, second} {
		db.exec(t, "update likectl_slots set changed_at = changed_at - interval '1 hour'")
	}
	_, err = m.Clean(t.Context(), false)
	require.NoError(t, err)
	first.requireRows(t, inFirst...)
	second.requireRows(t, inSecond...)
}

func TestErasureAndMerge(t *testing.T) {
	for name, open := range engines {
		for into, want := range map[likes.UserID][]string{0: {"8 pins 1: b"}, 8: {"8 pins 1: b", "8 pins 2: c", "9 mutes 8"}} {
			db := filled(t, open(t))
			left, err := db.Remains(t.Context(), 7)
			require.NoError(t, err)
			require.EqualValues(t, 4, left.Relations, name)
			require.NoError(t, db.BeginErase(t.Context(), []likes.UserID{7}, into))
			for e := (store.Erasure{}); e.Finished.IsZero(); {
				e, err = db.StepErase(t.Context(), 7, 3)
				require.NoError(t, err)
			}
			db.requireRows(t, want...)
		}
	}
}
