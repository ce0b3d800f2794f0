package regionsync

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// distant is a home region's database that gets further changes during each round of a copier.
type distant struct {
	sqlstore.Database
	meanwhile func() error
}

func (d distant) Tables() tables.Store { return distantTables{d.Database.Tables(), d.meanwhile} }

type distantTables struct {
	tables.Store
	meanwhile func() error
}

func (d distantTables) Acknowledge(ctx context.Context, follower string, ids []int64) error {
	if err := d.meanwhile(); err != nil {
		return err
	}
	return d.Store.Acknowledge(ctx, follower, ids)
}

func TestAnErasureReachesARegionWhileItemsKeepComing(t *testing.T) {
	// A round takes 26 round trips of 80 ms, and 2,000 new items a second are 4,000 rows.
	const rowsPerRound = 26 * 80 * 4000 / 1000
	ctx, home, own := t.Context(), onPostgres(t, "home"), onPostgres(t, "own")
	_, err := home.Adopt(ctx, tier5.Topology{Home: "home", Regions: []string{"home", "own"}})
	require.NoError(t, err)
	_, err = Join(ctx, own, home, func(int) {})
	require.NoError(t, err)
	var items []tables.Row
	add := func() error {
		if len(items) > 2*rowsPerRound {
			return likes.Errorf(likes.ErrInvalid, "the region does not keep up")
		}
		for range rowsPerRound {
			items = append(items, tables.Row{N: [9]int64{1, int64(1 + len(items))}})
		}
		return home.Tables().Write(ctx, tables.Batch{Table: tables.Items, Put: items[len(items)-rowsPerRound:], Owned: true})
	}
	require.NoError(t, add())
	require.NoError(t, home.All.BeginErase(ctx, []likes.UserID{5}, 0))
	far := *home
	far.Databases = []sqlstore.Database{distant{home.Databases[0], add}}

	f := following(own, &far)
	f.due = likes.MaxClock.Time() // no comparison copies what the changes have missed
	require.NoError(t, f.step(ctx))
	begun, err := own.Databases[0].Unfinished(ctx, store.MaxErase)
	require.NoError(t, err)
	require.Equal(t, []likes.UserID{5}, begun)
	copied, err := own.Tables().Get(ctx, tables.Items, items)
	require.NoError(t, err)
	require.Len(t, copied, rowsPerRound)
}

func TestEachDatabaseKnowsItsNewestChange(t *testing.T) {
	ctx := t.Context()
	home, mover := onTwo(t, "home")
	_, err := mover.Spread(ctx, true)
	require.NoError(t, err)
	require.NoError(t, home.CatalogTables().Follow(ctx, "far", followedTables()))
	for id := range likes.ItemID(16) {
		_, _, err := home.All.PutItem(ctx, store.ItemChange{Item: likes.Item{Type: 1, ID: 1 + id}})
		require.NoError(t, err)
	}
	source, ok := home.CatalogTables().(interface {
		ChangePages(context.Context, string, int) ([][]tables.Change, error)
		NewestChanges(context.Context, string) ([]int64, error)
	})
	require.True(t, ok)
	pages, err := source.ChangePages(ctx, "far", tables.Page)
	require.NoError(t, err)
	newest, err := source.NewestChanges(ctx, "far")
	require.NoError(t, err)
	require.Equal(t, tables.Map(pages, func(page []tables.Change) int64 { return page[len(page)-1].ID }), newest)
}
