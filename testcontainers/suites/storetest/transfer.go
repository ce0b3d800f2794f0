package storetest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Transferring is a store with all that [RunTransfer] needs.
type Transferring interface {
	store.Transfer
	store.Edges
	store.Tallies
	store.Catalog
	store.Users
}

// RunTransfer checks [store.Transfer] on an empty store.
func RunTransfer(t *testing.T, s Transferring) {
	t.Helper()
	ctx, item := t.Context(), likes.Item{Type: 1, ID: 1}
	var want store.Contents
	expect := func(has *bool, err error) {
		t.Helper()
		require.NoError(t, err)
		*has = true
		got, err := s.Contents(ctx)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	expect(new(bool), nil)
	_, _, err := s.PutItem(ctx, store.ItemChange{Item: item})
	expect(&want.Items, err)
	_, _, err = s.PutItem(ctx, store.ItemChange{Item: item, Level: visibility.Private})
	expect(&want.RestrictedItems, err)
	_, err = s.PutBlock(ctx, store.Block{Item: item, Blocked: 2}, true)
	expect(&want.Blocks, err)
	_, err = s.PutFollow(ctx, store.Follow{Follower: 1, Followee: 2}, true)
	expect(&want.Follows, err)
	expect(&want.Erasures, s.BeginErase(ctx, []likes.UserID{3}, 0))

	// A client may have used the event id of starting totals.
	views := store.Key{Counter: likes.Views, Item: item}
	expect(&want.Views, s.Add(ctx, []store.Add{{Key: views, Event: store.StartingEvent(), At: time.Unix(1.7e9, 0)}}, nil, make([]store.Added, 1)))
	totals := []store.StartingTotal{{Key: store.Key{Counter: likes.Shares, Item: likes.Item{Type: 1, ID: 2}}, N: 3}, {Key: views, N: store.MaxStartingTotal - 1}}
	var imports errgroup.Group
	for range 4 {
		imports.Go(func() error { _, err := s.SetStartingTotals(ctx, totals); return err })
	}
	expect(&want.Shares, imports.Wait())
	_, err = s.SetStartingTotals(ctx, []store.StartingTotal{{Key: store.Key{Counter: likes.ConfiguredCounter(likes.MinCounterID, true), Item: item}, N: 1}})
	expect(&want.Tallies, err)
	count := func() int64 {
		rows := make([]store.CountRow, 1)
		require.NoError(t, s.Counts(ctx, likes.Views, []likes.Item{item}, rows))
		return rows[0].N
	}
	require.EqualValues(t, store.MaxStartingTotal, count(), "imports at the same time add it once")

	_, err = s.Forget(ctx, likes.MaxClock.Time(), 100)
	require.NoError(t, err)
	totals[1].N = 40
	changed, err := s.SetStartingTotals(ctx, totals)
	require.NoError(t, err)
	require.Equal(t, []bool{false, true}, changed, "totals are never forgotten")
	require.EqualValues(t, 41, count())

	_, err = s.SetStartingTotals(ctx, []store.StartingTotal{{Key: store.Key{Counter: likes.Likes, Item: item}, N: 1}})
	require.ErrorIs(t, err, likes.ErrInvalid)
}
