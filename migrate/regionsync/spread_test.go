package regionsync

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/migrate/tablecopy"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// onTwo returns a region whose slots are in two databases, and whose items are not spread yet.
func onTwo(t *testing.T, name string) (*tier5.Stores, *slots.Mover) {
	ctx, s := t.Context(), onPostgres(t, name)
	first, _ := s.All.(*postgres.Store)
	second, _ := onPostgres(t, name).All.(*postgres.Store)
	key, err1 := first.Tables().HashKey(ctx)
	halves, err2 := shard.Aligned(2)
	s.Databases, s.Slots, s.Follow = append(s.Databases, second), halves, slots.New([]store.SlotMaps{first, second}, store.SlotMap{Home: halves})
	require.NoError(t, errors.Join(err1, err2, second.Tables().Adopt(ctx, key), s.Follow.Begin(ctx)))
	s.All, err1 = multidb.New(halves, []multidb.Member{first, second})
	require.NoError(t, err1)
	return s, &slots.Mover{First: first, Databases: []slots.Database{first, second}}
}

func TestRegionsCopyItemsWhileTheySpread(t *testing.T) {
	ctx := t.Context()
	home, homeMover := onTwo(t, "home")
	own, ownMover := onTwo(t, "own")
	topology, err := home.Adopt(ctx, tier5.Topology{Home: "home", Regions: []string{"home", "own"}})
	require.NoError(t, err)
	added := 0
	add := func() {
		for range 8 {
			added++
			_, _, err1 := home.All.PutItem(ctx, store.ItemChange{Item: likes.Item{Type: 1, ID: likes.ItemID(added)}})
			_, err2 := home.All.AddNames(ctx, []ids.Entry{{Key: int64(added), Digest: 1, Text: "name"}})
			require.NoError(t, errors.Join(err1, err2))
		}
	}
	requireRows := func(want int) {
		t.Helper()
		for _, table := range tables.Spreadable() {
			rows, err := own.CatalogTables().Scan(ctx, table, nil, tables.Page)
			require.NoError(t, err)
			require.Len(t, rows, want, table.Name)
		}
	}
	add()
	_, err = Join(ctx, own, home, func(int) {})
	require.NoError(t, err)
	f := following(own, home)
	for f.due.IsZero() { // no later comparison hides a change that was missed
		require.NoError(t, f.step(ctx))
	}

	// Rows are added and deleted after the mover has copied their table.
	stray := tables.Map([]int64{901, 902, 903, 904, 905, 906}, func(id int64) tables.Row { return tables.Row{N: [9]int64{1, id}} })
	require.NoError(t, f.catalog.To.Write(ctx, tables.Batch{Table: tables.Items, Put: stray}))
	for _, m := range []*slots.Mover{ownMover, homeMover} {
		pages := 0
		m.CopiedItems = func(int, int64) {
			add()
			require.NoError(t, f.step(ctx))
			if pages++; pages == 2 {
				require.NoError(t, f.catalog.To.Write(ctx, tables.Batch{Table: tables.Items, Delete: stray}))
			}
		}
		_, err = m.Spread(ctx, true)
		require.NoError(t, err)
		add()
		require.NoError(t, f.step(ctx))
		requireRows(added)
	}
	require.Less(t, len(rowsOf(t, own, tables.Items)), added)

	outdated := *home
	outdated.Databases, outdated.All = home.Databases[:1], home.Databases[0]
	items := catalogCopier(own, &outdated, topology)
	items.Tables = []*tables.Table{tables.Items}
	err = items.Copy(ctx, tablecopy.Position{}, func(tablecopy.Page) error { return nil })
	require.ErrorIs(t, err, tables.ErrElsewhere, "a configuration without the second database")
	requireRows(added)

	require.NoError(t, homeMover.First.PutMove(ctx, []byte("{}")))
	_, err = Verification{Regions: []*tier5.Stores{own, home}, Progress: func(int) {}}.Run(ctx)
	require.ErrorContains(t, err, "slots are being moved in region home")

	add()
	_, err = Promotion{Regions: []*tier5.Stores{own, home}, Topology: topology, Home: own, Execute: true}.Run(ctx)
	require.NoError(t, err)
	add()
	require.ErrorIs(t, f.step(ctx), errTopologyChanged)
	requireRows(added - 8)
}

func TestCountsFollowTheirSlots(t *testing.T) {
	s, m := onTwo(t, "home")
	ctx, key := t.Context(), store.Key{Counter: likes.Views, Item: likes.Item{Type: 1, ID: 1}} // in database 1
	require.NoError(t, m.Databases[0].PutTallies(ctx, []store.Counted{{Key: key, N: 7, Version: 1}}))
	_, err := m.Databases[1].PlaceSlots(ctx, store.Placing{Map: store.SlotMap{Version: 2, Cluster: 1}, NewEpoch: true})
	require.NoError(t, err)
	_, err = s.Counts(ctx, []store.Key{key})
	require.ErrorIs(t, err, likes.ErrUnavailable, "the former owner's count is not used")
	counts, err := s.Counts(ctx, []store.Key{key})
	require.NoError(t, err)
	require.EqualValues(t, 7, counts[0].N)
}
