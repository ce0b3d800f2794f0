package storetest

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// Replica is a store that receives rows from another region.
type Replica interface {
	store.Users
	ids.Store
	Tables() tables.Store
}

// RunLateCopies checks that rows which arrive during or after an erasure do not bring the user back.
func RunLateCopies(t *testing.T, s Replica) {
	t.Helper()
	ctx := t.Context()
	addName := func(user int64) error {
		_, err := s.AddNames(ctx, []ids.Entry{{Key: user, Digest: 1, Text: "ann"}})
		return err
	}
	copyRows := func(user int64) error {
		return s.Tables().Write(ctx,
			tables.Batch{Table: tables.TextIDs, SkipErased: true, Put: []tables.Row{{N: [9]int64{user, 1}, Bytes: "ann"}}},
			tables.Batch{Table: tables.Follows, SkipErased: true, Put: []tables.Row{{N: [9]int64{user, 1000}}}})
	}
	requireName := func(user int64, text string) {
		names, err := s.Names(ctx, []int64{user})
		require.NoError(t, err)
		require.Equal(t, []ids.Entry{{Key: user, Digest: 1, Text: text}}, names)
	}
	for i := range int64(20) {
		user, write, concurrent := likes.UserID(i+1), []func(int64) error{addName, copyRows}[i%2], i >= 2
		require.NoError(t, write(100+i))
		requireName(100+i, "ann")

		written := make(chan error, 1)
		err := s.BeginErase(ctx, []likes.UserID{user}, 0)
		if concurrent {
			go func() { written <- write(int64(user)) }()
		}
		for e := (store.Erasure{}); err == nil && e.Finished.IsZero(); {
			e, err = s.StepErase(ctx, user, 10)
		}
		require.NoError(t, err)
		if !concurrent {
			written <- write(int64(user))
		}
		require.NoError(t, <-written)
		requireName(int64(user), "")
		requireGone(t, s, user)
	}
}

// Cached is a store with a cache in front of it.
type Cached interface {
	store.Users
	store.Ledger
	store.DirtyLog
	store.Catalog
	journal.Store
	WalkUser(ctx context.Context, user likes.UserID, visit func([]likes.Edge) error) error
	MarkDirty(ctx context.Context, keys []store.CacheKey) error
	EraseInJournal(ctx context.Context, user likes.UserID) error
	UsersEdges(ctx context.Context, users []likes.UserID, limit int, out [][]store.SlotEdge, erased []bool) error
	EraseDirty(ctx context.Context, user likes.UserID, evict func([]likes.Edge) error) error
}

// RunErasedKeys checks that the dirty rows list all cache keys of an erased user, until those keys are evicted.
func RunErasedKeys(t *testing.T, s Cached) {
	t.Helper()
	ctx := t.Context()
	of := func(user likes.UserID, id likes.ItemID) likes.Edge {
		return likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: id}, User: user}
	}
	shares, err := s.Lease(ctx, store.LeaseAsk{Topic: "likes", Partitions: 1, Member: "test", TTL: time.Hour})
	require.NoError(t, err)
	apply := func(offset int64, edges ...likes.Edge) {
		w := store.Window{Topic: "likes", Advances: []store.Advance{{Epoch: shares[0].Epoch, From: offset, To: offset + 1}}, TTL: time.Hour}
		for _, e := range edges {
			w.Writes = append(w.Writes, store.Write{Edge: e, Clock: likes.ClockAt(time.Now(), 1), LikedAt: time.Now()})
		}
		_, err := s.CommitWindow(ctx, w)
		require.NoError(t, err)
	}
	var got []likes.Edge
	collect := func(edges []likes.Edge) error { got = append(got, edges...); return nil }
	apply(0, of(1, 1), of(2, 1))
	require.NoError(t, s.WalkUser(ctx, 1, collect))
	require.Equal(t, []likes.Edge{of(1, 1)}, got)

	require.NoError(t, s.BeginErase(ctx, []likes.UserID{1}, 0))
	_, err = s.StepErase(ctx, 1, 10)
	require.NoError(t, err)
	apply(1, of(1, 2), of(2, 2)) // these writes were in the log during the erasure
	require.NoError(t, s.MarkDirty(ctx, []likes.Edge{of(1, 3), of(2, 3)}))
	require.ErrorIs(t, s.EraseDirty(ctx, 1, func([]likes.Edge) error { return likes.ErrUnavailable }), likes.ErrUnavailable)
	got = nil
	require.NoError(t, s.EraseDirty(ctx, 1, collect))
	require.ElementsMatch(t, []likes.Edge{of(1, 1), of(1, 2), of(1, 3)}, got)
	rows, err := s.Dirty(ctx, 0, 10)
	require.NoError(t, err)
	require.Equal(t, [][]likes.Edge{{of(0, 1)}, {of(0, 2)}, {of(0, 3), of(2, 3)}}, tables.Map(rows, func(d store.Dirty) []likes.Edge { return d.Keys }))

	sets, erased := make([][]store.SlotEdge, 3), make([]bool, 3)
	require.NoError(t, s.UsersEdges(ctx, []likes.UserID{3, 2, 1}, 10, sets, erased))
	require.Equal(t, []bool{false, false, true}, erased)
	require.Equal(t, []int{0, 2, 0}, tables.Map(sets, func(set []store.SlotEdge) int { return len(set) }))
	erasedInJournal(t, s)
}

// erasedInJournal checks that a reader which missed an erased bucket drops the user's cached rows, and keeps its items.
func erasedInJournal(t *testing.T, s Cached) {
	ctx, read, follower := t.Context(), s.FollowJournal(), journal.New()
	follower.PollAll(ctx, []journal.Reader{read})
	cached := follower.View().Stamp
	_, err := s.PutBlock(ctx, store.Block{Blocker: 5, Blocked: 6}, true)
	require.NoError(t, err)
	require.NoError(t, s.EraseInJournal(ctx, 5))
	buckets, err := read(ctx)
	require.NoError(t, err)
	require.ElementsMatch(t, []journal.Bucket{journal.AllUsers, journal.OfUser(6)}, buckets)
	follower.Touch(buckets...)
	now := follower.View()
	require.False(t, now.Unchanged(cached, journal.OfUser(5)))
	require.True(t, now.Unchanged(cached, journal.OfItem(likes.Item{Type: 1, ID: 5})))
}
