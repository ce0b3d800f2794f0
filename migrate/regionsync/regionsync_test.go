package regionsync

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/storetest"
	"likectl/tiers/tier5"
)

func TestMain(m *testing.M) { containers.Main(m) }

func onSQLite(t *testing.T, name string) *tier5.Stores {
	db, err := sqlite.Open(t.Context(), filepath.Join(t.TempDir(), "likes.db"))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return &tier5.Stores{
		Region: name, Databases: []sqlstore.Database{db}, All: db, Registers: db.EdgeRegisters(), Log: storetest.NewMemoryLog(1),
		Layout: shard.Layout{Partitions: 1, Stripes: 1}, Flush: func(context.Context) ([]int64, error) { return []int64{0}, nil },
	}
}

func onPostgres(t *testing.T, name string) *tier5.Stores {
	return onDatabase(t, name, newDatabase(t))
}

func newDatabase(t *testing.T) (dsn string) {
	return containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
}

func onDatabase(t *testing.T, name, dsn string) *tier5.Stores {
	c := config.Default().Postgres.Store(config.Secret(dsn))
	c.StatementTimeout = time.Minute
	db, err := postgres.Open(t.Context(), c)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	s := onSQLite(t, name)
	s.Databases[0], s.All = db, db
	return s
}

func rowsOf(t *testing.T, s *tier5.Stores, table *tables.Table) []tables.Row {
	rows, err := s.Tables().Scan(t.Context(), table, nil, tables.Page)
	require.NoError(t, err)
	return rows
}

func following(own, home *tier5.Stores) *follower {
	return &follower{own: own, erasures: own.All, home: &tier5.Peer{Name: home.Region, Open: func(context.Context) (*tier5.Stores, error) { return home, nil }}}
}

func TestAFormerHomeOverwritesNothing(t *testing.T) {
	for name, open := range map[string]func(*testing.T, string) *tier5.Stores{"sqlite": onSQLite, "postgres": onPostgres} {
		t.Run(name, func(t *testing.T) {
			ctx, old, next := t.Context(), onSQLite(t, "old"), open(t, "next")
			first, err := old.Adopt(ctx, tier5.Topology{Home: "old", Regions: []string{"old", "next"}})
			require.NoError(t, err)
			_, err = Join(ctx, next, old, func(int) {})
			require.NoError(t, err)
			running := following(next, old)
			require.NoError(t, running.step(ctx))
			_, err = Promotion{Regions: []*tier5.Stores{next}, Topology: first, Home: next, Lost: true, Execute: true}.Run(ctx)
			require.NoError(t, err)

			// The old home has not heard of it, and goes on.
			block := store.Block{Blocker: 1, Blocked: 2}
			_, err1 := next.All.PutBlock(ctx, block, true)
			_, err2 := old.All.PutBlock(ctx, block, true)
			_, err3 := old.All.PutBlock(ctx, block, false)
			ann := []tables.Row{{N: [9]int64{5, 6}, Bytes: "ann"}}
			require.NoError(t, errors.Join(err1, err2, err3, old.Tables().Write(ctx, tables.Batch{Table: tables.TextIDs, Put: ann})))
			require.ErrorIs(t, running.step(ctx), errTopologyChanged)
			require.ErrorIs(t, following(next, old).step(ctx), errTopologyChanged)
			require.Len(t, rowsOf(t, next, tables.Blocks), 1)

			require.NoError(t, old.Tables().Write(ctx, tables.Batch{Table: tables.ItemTypes, Put: []tables.Row{{N: [9]int64{1}, Bytes: "post"}}}))
			_, _, err = old.All.PutItem(ctx, store.ItemChange{Item: likes.Item{Type: 1, ID: 9}})
			require.NoError(t, err)
			first.Revision = 100
			newest, err := next.Adopt(ctx, first)
			require.NoError(t, err)
			_, err = old.Adopt(ctx, newest)
			require.NoError(t, err)
			for f := following(old, next); f.due.IsZero(); {
				require.NoError(t, f.step(ctx))
			}
			require.Len(t, rowsOf(t, old, tables.Blocks), 1)
			require.Equal(t, ann, rowsOf(t, next, tables.TextIDs), "its likes refer to the name")
			again, err := Promotion{Regions: []*tier5.Stores{next, old}, Topology: newest, Home: next}.Run(ctx)
			require.NoError(t, err)
			require.Equal(t, []Dropped{{Region: "old", Epoch: 1, Rows: map[string]int{"blocks": 1, "items": 1}, Items: []string{"post:9"}}}, again.Dropped)
		})
	}
}

// interrupted takes long enough over its first page for a checkpoint, and then fails once.
type interrupted struct {
	store.Registers
	pages int
}

func (r *interrupted) Scan(ctx context.Context, cursor []byte, limit int) ([]store.SlotEdge, []byte, error) {
	switch r.pages++; r.pages {
	case 1:
		_ = retry.Sleep(ctx, 1100*time.Millisecond)
	case 2:
		return nil, nil, context.Canceled
	}
	return r.Registers.Scan(ctx, cursor, limit)
}

func TestJoinResumes(t *testing.T) {
	ctx, home, own := t.Context(), onSQLite(t, "home"), onSQLite(t, "new")
	edges := make([]store.SlotEdge, 2*scanPage+1)
	for i := range edges {
		edges[i].Edge, edges[i].Clock = likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}, User: likes.UserID(i + 1)}, 1
	}
	require.NoError(t, home.Registers.Put(ctx, edges))
	home.Registers = &interrupted{Registers: home.Registers}
	_, err := Join(ctx, own, home, func(int) {})
	require.ErrorIs(t, err, context.Canceled)
	j, err := Join(ctx, own, home, func(int) {})
	require.NoError(t, err)
	require.EqualValues(t, len(edges), j.Edges)
	ends, err := own.Log.Bounds(ctx)
	require.NoError(t, err)
	require.EqualValues(t, len(edges), ends[0].End, "no edge was copied twice")
}

func TestACopyDoesNotRestoreAnErasedUser(t *testing.T) {
	ctx, home, own := t.Context(), onSQLite(t, "home"), onSQLite(t, "other")
	require.NoError(t, home.Tables().Write(ctx,
		tables.Batch{Table: tables.TextIDs, Put: []tables.Row{{N: [9]int64{5, 6}, Bytes: "ann"}}},
		tables.Batch{Table: tables.Blocks, Put: []tables.Row{{N: [9]int64{1, 2}}, {N: [9]int64{1, 5}}}}))
	require.NoError(t, home.All.BeginErase(ctx, []likes.UserID{5}, 0))
	_, err := Join(ctx, own, home, func(int) {})
	require.NoError(t, err)
	for e := (store.Erasure{}); e.Finished.IsZero(); require.NoError(t, err) {
		e, err = own.All.StepErase(ctx, 5, store.MaxErase)
	}
	for f := following(own, home); f.due.IsZero(); {
		require.NoError(t, f.step(ctx))
	}
	require.Equal(t, []tables.Row{{N: [9]int64{5, 6}}}, rowsOf(t, own, tables.TextIDs))
	require.Equal(t, []tables.Row{{N: [9]int64{1, 2}}}, rowsOf(t, own, tables.Blocks))
}
