package storetest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// CountStore is a database that can count for edges kept elsewhere.
type CountStore interface {
	store.Ledger
	store.CountLedger
	store.Users
	store.Merges
	store.DirtyLog
}

// RunCounts tests an empty store, opened with dirty rows, against [store.CountLedger].
func RunCounts(t *testing.T, s CountStore) {
	ctx, k := t.Context(), likeCount(1)
	share := lease(t, s, "a", 1, time.Minute)[0]
	topic := window(share, 0).Topic
	commit := func(w store.CountWindow) (store.Committed, error) {
		adds := w.Adds
		w.Window, w.Redo = window(share, share.Next+1), [][]byte{{byte(share.Next + 1)}} //nolint:gosec // a few
		w.Adds = adds
		done, err := s.CommitCounts(ctx, w)
		share.Next += number(err == nil)
		return done, err
	}
	add := func(deltas ...store.Delta) []store.Counted {
		done, err := commit(store.CountWindow{Deltas: deltas})
		require.NoError(t, err)
		return done.Changed
	}
	read := func(q store.CountQuery) store.CountSnapshot {
		q.Topic, q.Partitions, q.Redo = topic, []int{0}, true
		snap, err := s.ReadCounts(ctx, q)
		require.NoError(t, err)
		return snap
	}
	counts := func(keys ...store.Key) []store.Counted { return read(store.CountQuery{Keys: keys}).Counts }
	reshape := func(shards int) {
		require.NoError(t, s.Reshape(ctx, k, func(to *store.Shape) (bool, error) {
			to.Shards, to.Cause, to.Rate, to.BusyAt = shards, "test", 7, at(1)
			return true, nil
		}))
	}

	// One row takes all stripes, and its version moves also when the sum does not.
	require.Equal(t, []store.Counted{{Key: k}}, counts(k))
	require.Len(t, add(store.Delta{Key: k, N: 2}, store.Delta{Key: k, Stripe: 1, N: 3}), 1)
	before := counts(k)[0]
	require.EqualValues(t, 5, before.N)
	require.Equal(t, []store.Counted{{Key: k, N: 5, Version: before.Version + 1}}, add(store.Delta{Key: k}))

	// A window that is fenced changes nothing.
	share.Next--
	_, err := commit(store.CountWindow{Deltas: []store.Delta{{Key: k, N: 100}}})
	require.ErrorIs(t, err, likes.ErrFenced)
	require.EqualValues(t, 5, counts(k)[0].N)

	// A redo record is cleared only at its own offset.
	require.NoError(t, s.ClearRedo(ctx, topic, share))
	require.Equal(t, [][]byte{{2}}, read(store.CountQuery{}).Redo)
	share.Next++
	require.NoError(t, s.ClearRedo(ctx, topic, share))
	require.Empty(t, read(store.CountQuery{}).Redo[0])
	require.Equal(t, []int64{2}, read(store.CountQuery{}).Next)

	// Shards take their stripes, and are summed.
	reshape(4)
	first := store.FirstVersion(1)
	require.Equal(t, []store.Counted{{Key: k.Shard(2), N: -1, Version: first + 1}}, add(store.Delta{Key: k, Stripe: 2, N: -1}))
	require.Equal(t, []store.Counted{{Key: k, N: 4, Version: first + 1}, {Key: k.Shard(0), N: 5, Version: first}}, counts(k, k.Shard(0)))
	require.NoError(t, s.NoteBusy(ctx, k, 9, at(2)))
	sharded, err := s.ShardedCounts(ctx)
	require.NoError(t, err)
	require.Len(t, sharded, 1)
	sharded[0].BusyAt = sharded[0].BusyAt.UTC()
	require.Equal(t, store.Shape{Key: k, N: 4, Version: first + 1, Shards: 4, Cause: "test", Rate: 9, BusyAt: at(2)}, sharded[0])
	keys, err := s.CountKeys(ctx, store.Key{}, 10)
	require.NoError(t, err)
	require.Equal(t, []store.Key{k}, keys)
	keys, total, err := s.SampleCounts(ctx, 10)
	require.NoError(t, err)
	require.Equal(t, []store.Key{k}, keys)
	require.Positive(t, total)
	reshape(0)
	require.Equal(t, []store.Counted{{Key: k, N: 4, Version: store.FirstVersion(2)}, {Key: k.Shard(0)}}, counts(k, k.Shard(0)))
	dirty, err := s.Dirty(ctx, 0, 10)
	require.NoError(t, err)
	require.Len(t, dirty, 2, "one for each change of generation")

	// Tallies have versions of their own too, and erasures count what windows remove.
	require.NoError(t, s.BeginErase(ctx, []likes.UserID{1}, 0))
	require.NoError(t, s.AnnounceMerge(ctx, 2, 3))
	require.Equal(t, []store.ErasureState{store.Erased, store.MergeAnnounced, store.NotErased}, read(store.CountQuery{Users: []likes.UserID{1, 2, 3}}).ErasureStates)
	views := store.Key{Counter: likes.Views, Item: k.Item}
	done, err := commit(store.CountWindow{
		Window:  store.Window{Adds: []store.Add{{Key: views, Event: likes.EventID{1}, At: at(1)}}},
		Removed: []store.SlotEdge{{Edge: edge(1, 1), Register: likes.Register{Liked: true}}, {Edge: edge(1, 2)}, {Edge: edge(1, 3)}},
	})
	require.NoError(t, err)
	require.Equal(t, []store.Counted{{Key: views, N: 1, Version: 1}}, done.Changed)
	require.Equal(t, done.Changed, counts(views))
	erasure, _, err := s.Erasure(ctx, 1)
	require.NoError(t, err)
	require.Equal(t, []int64{1, 2}, []int64{erasure.Edges, erasure.Tombstones})

	// The first placement of a topic stays until it is removed.
	place := store.Placement{Topic: topic, Layout: shard.Layout{Partitions: 8, Stripes: 4}, Keyspace: "k"}
	for _, step := range []struct {
		put  store.Placement
		want []store.Placement
	}{
		{place, []store.Placement{place}},
		{store.Placement{Topic: topic, Layout: shard.Layout{Partitions: 2, Stripes: 2}}, []store.Placement{place}},
		{store.Placement{Topic: topic}, nil},
	} {
		require.NoError(t, s.Place(ctx, step.put))
		all, err := s.Placements(ctx)
		require.NoError(t, err)
		require.ElementsMatch(t, step.want, all)
	}
}
