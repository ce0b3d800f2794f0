package storetest

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// RunDirty tests a cached store against [store.DirtyLog], and checks that an uncached one writes no dirty rows. open
// and plain are as in [Run].
func RunDirty(t *testing.T, open, plain func(testing.TB) Store) {
	t.Run("NothingIsLoggedWithoutACache", func(t *testing.T) { testNotLogged(t, plain(t)) })
	tests := []struct {
		name string
		run  func(*testing.T, Store)
	}{
		{"EveryChangeIsNamedByARow", testDirtyProgram},
		{"WhatAppliesNothingLeavesNoRow", testDirtyNothing},
		{"RepairTellsTheCacheInAnyCase", testDirtyRepair},
		{"RowsOfErasuresAndMerges", testDirtyErase},
		{"OldestFirstAndBounded", testDirtyOrder},
		{"RowsAreTakenByAge", testDirtyAge},
		{"StateIsOneSnapshot", testStateSnapshot},
		{"StateByPosition", testState},
		{"ConcurrentWritersAndCleaners", testDirtyConcurrent},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { test.run(t, open(t)) })
	}
}

// testNotLogged: a store without a cache writes no rows.
func testNotLogged(t *testing.T, s Store) {
	dirty := int64(-1)
	w := set(1, 1, 1)
	require.NoError(t, s.Commit(t.Context(), store.Commit{Writes: []store.Write{w}, Dirty: &dirty}, make([]store.Written, 1)))
	require.Zero(t, dirty)
	dirty = -1
	require.NoError(t, s.Add(t.Context(), []store.Add{view(1, 1, 1)}, &dirty, make([]store.Added, 1)))
	require.Zero(t, dirty)
	_, err := s.Repair(t.Context(), store.Key{Counter: likes.Likes, Item: item(1)})
	require.NoError(t, err)
	begin(t, s, 0, 1)
	erase(t, s, 1, 10)
	n, oldest, err := s.DirtyRows(t.Context(), 10)
	require.NoError(t, err)
	require.Zero(t, n)
	require.Zero(t, oldest)
}

// takeDirty returns all rows and removes them.
func takeDirty(t testing.TB, s Store) []store.Dirty {
	t.Helper()
	rows, err := s.Dirty(t.Context(), 0, store.MaxDirty)
	require.NoError(t, err)
	ids := make([]int64, len(rows))
	for i := range rows {
		ids[i] = rows[i].ID
	}
	require.NoError(t, s.Clean(t.Context(), ids))
	n, _, err := s.DirtyRows(t.Context(), store.MaxDirty)
	require.NoError(t, err)
	require.Zero(t, n)
	return rows
}

func cell(k store.Key) store.CacheKey { return store.CacheKey{Counter: k.Counter, Item: k.Item} }

func state(t testing.TB, s Store, keys ...store.CacheKey) []store.CacheValue {
	t.Helper()
	out := make([]store.CacheValue, len(keys))
	for i := range out { // a store overwrites whatever a reused slice held
		out[i] = store.CacheValue{Epoch: -1, Version: -1, N: -1}
	}
	require.NoError(t, s.State(t.Context(), keys, out))
	return out
}

func testDirtyNothing(t *testing.T, s Store) {
	issue(t, s, set(1, 1, 5))
	takeDirty(t, s)
	dirty := int64(-1)
	older := store.Commit{Replay: true, Writes: []store.Write{set(1, 1, 4)}, Dirty: &dirty}
	require.False(t, commit(t, s, older)[0].Applied)
	require.Zero(t, dirty)
	add(t, s, view(1, 1, 1))
	require.Len(t, takeDirty(t, s), 1)
	dirty = -1
	require.NoError(t, s.Add(t.Context(), []store.Add{view(1, 1, 2)}, &dirty, make([]store.Added, 1)))
	require.Zero(t, dirty, "an event that was counted before")
	begin(t, s, 0, 9)
	require.True(t, issue(t, s, set(9, 1, 9))[0].Erased)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	require.Error(t, s.Commit(ended, store.Commit{Writes: []store.Write{set(2, 1, 1)}}, make([]store.Written, 1)))
	require.Empty(t, takeDirty(t, s))
	require.NoError(t, s.Clean(t.Context(), nil))

	// A repeated like changes no count, but it does change the edge's cache entry.
	issue(t, s, set(1, 1, 6))
	require.Equal(t, []store.CacheKey{edge(1, 1)}, takeDirty(t, s)[0].Keys)
}

func testDirtyRepair(t *testing.T, s Store) {
	k := store.Key{Counter: likes.Likes, Item: item(1)}
	issue(t, s, set(1, 1, 1), set(2, 1, 1))
	takeDirty(t, s)
	tamper(t, s, "update counters set count = 7")
	for range 2 { // the second finds no drift
		_, err := s.Repair(t.Context(), k)
		require.NoError(t, err)
		rows := takeDirty(t, s)
		require.Len(t, rows, 1)
		require.Equal(t, []store.CacheKey{cell(k)}, rows[0].Keys)
	}
	require.EqualValues(t, 2, state(t, s, cell(k))[0].N)
}

func testDirtyErase(t *testing.T, s Store) {
	issue(t, s, set(1, 1, 1), clear(1, 2, 1), set(2, 1, 1), set(3, 3, 1))
	takeDirty(t, s)
	begin(t, s, 0, 1)
	require.EqualValues(t, 1, state(t, s, edge(1, 1))[0].N, "the edge is still there")
	erase(t, s, 1, 100)
	rows := takeDirty(t, s)
	require.Len(t, rows, 1)
	require.ElementsMatch(t, []store.CacheKey{edge(1, 1), edge(1, 2)}, rows[0].Keys)
	for _, v := range state(t, s, edge(1, 1), edge(1, 2), edge(1, 77)) {
		require.Equal(t, store.CacheValue{Epoch: v.Epoch, Version: math.MaxInt64}, v, "no cached like is newer")
	}
	begin(t, s, 3, 2)
	erase(t, s, 2, 100)
	rows = takeDirty(t, s)
	require.Len(t, rows, 1)
	require.ElementsMatch(t, []store.CacheKey{edge(2, 1), edge(3, 1)}, rows[0].Keys)
	found := state(t, s, edge(2, 1), edge(3, 1), cell(store.Key{Counter: likes.Likes, Item: item(1)}))
	require.EqualValues(t, math.MaxInt64, found[0].Version)
	require.EqualValues(t, 1, found[1].N)
	require.EqualValues(t, 1, found[2].N)
}

func testDirtyOrder(t *testing.T, s Store) {
	const n = 20
	var ids []int64
	for i := range int64(n) {
		var dirty int64
		commit(t, s, store.Commit{Writes: []store.Write{set(i+1, i%3+1, i)}, Dirty: &dirty})
		require.NotContains(t, ids, dirty)
		ids = append(ids, dirty)
	}
	rows, err := s.Dirty(t.Context(), 0, n/2)
	require.NoError(t, err)
	require.Len(t, rows, n/2)
	for i, row := range rows {
		require.Equal(t, ids[i], row.ID)
		require.Equal(t, []store.CacheKey{edge(int64(i)+1, int64(i)%3+1)}, row.Keys)
	}
	for limit, want := range map[int]int{1: 1, n: n, 2 * n: n} {
		got, oldest, err := s.DirtyRows(t.Context(), limit)
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.Positive(t, oldest)
	}
	require.NoError(t, s.Clean(t.Context(), []int64{ids[7], ids[3], ids[3], math.MaxInt64}))
	rows, err = s.Dirty(t.Context(), 0, store.MaxDirty)
	require.NoError(t, err)
	require.Len(t, rows, n-2)
	for _, limit := range []int{-1, 0, store.MaxDirty + 1} {
		_, err := s.Dirty(t.Context(), 0, limit)
		require.ErrorIs(t, err, likes.ErrInvalid)
		_, _, err = s.DirtyRows(t.Context(), limit)
		require.ErrorIs(t, err, likes.ErrInvalid)
	}
	takeDirty(t, s)
	dirty := int64(0)
	commit(t, s, store.Commit{Writes: []store.Write{set(1, 1, 99)}, Dirty: &dirty})
	require.NotContains(t, ids, dirty, "an id is never given again, although the table was empty")
}

func testDirtyAge(t *testing.T, s Store) {
	const age = 80 * time.Millisecond
	began := time.Now() // the row is stamped before the commit's flush
	issue(t, s, set(1, 1, 1))
	rows, err := s.Dirty(t.Context(), time.Hour, 10)
	require.NoError(t, err)
	require.Empty(t, rows)
	deadline := time.Now().Add(20 * time.Second)
	for len(rows) == 0 && time.Now().Before(deadline) {
		_, oldest, err := s.DirtyRows(t.Context(), 10)
		require.NoError(t, err)
		rows, err = s.Dirty(t.Context(), age, 10)
		require.NoError(t, err)
		require.False(t, oldest >= age && len(rows) == 0, "it was %v old", oldest)
	}
	require.Len(t, rows, 1)
	require.Greater(t, time.Since(began), age*3/4)
}

// testStateSnapshot reads a counter and all its edges while writers change them.
func testStateSnapshot(t *testing.T, s Store) {
	const users, writers, rounds = 30, 3, 60
	keys := []store.CacheKey{cell(store.Key{Counter: likes.Likes, Item: item(1)})}
	for user := int64(1); user <= users; user++ {
		keys = append(keys, edge(user, 1))
	}
	var running atomic.Int64
	running.Store(writers)
	reads := 0
	parallel(t, writers+1, func(ctx context.Context, i int) error {
		if i == writers {
			last := make([]store.CacheValue, len(keys))
			for ; running.Load() > 0; reads++ {
				out := make([]store.CacheValue, len(keys))
				if err := s.State(ctx, keys, out); err != nil {
					return err
				}
				var sum int64
				for j := range out {
					if out[j].Before(last[j]) {
						return fmt.Errorf("%+v went back from %+v to %+v", keys[j], last[j], out[j])
					}
					sum += out[j].N
				}
				if sum -= out[0].N; sum != out[0].N {
					return fmt.Errorf("count %d beside %d edges", out[0].N, sum)
				}
				last = out
			}
			return nil
		}
		defer running.Add(-1)
		random := rand.New(rand.NewPCG(uint64(i), 6))
		for range rounds {
			var ws []store.Write
			for user := int64(1); user <= users; user++ {
				if random.IntN(3) == 0 {
					w := set(user, 1, 1)
					w.Liked = random.IntN(2) == 0
					ws = append(ws, w)
				}
			}
			if err := s.Commit(ctx, store.Commit{Writes: ws}, make([]store.Written, len(ws))); err != nil {
				return err
			}
		}
		return nil
	})
	require.Positive(t, reads)
	requireExact(t, s)
}

func testState(t *testing.T, s Store) {
	written := issue(t, s, set(1, 1, 5), clear(2, 1, 5))
	add(t, s, view(1, 1, 1), view(1, 2, 1))
	counter, views := cell(store.Key{Counter: likes.Likes, Item: item(1)}), cell(store.Key{Counter: likes.Views, Item: item(1)})
	epoch := written[0].Version.Epoch
	require.Equal(t, []store.CacheValue{
		{Epoch: epoch, Version: int64(written[0].Clock), N: 1},
		{Epoch: epoch, Version: written[0].Version.N, N: 1},
		{Epoch: epoch, Version: int64(written[1].Clock)},
		{Epoch: epoch},
		{Epoch: epoch},
		{Epoch: epoch, Version: 1, N: 2},
		{Epoch: epoch, Version: written[0].Version.N, N: 1},
	}, state(t, s, edge(1, 1), counter, edge(2, 1), edge(3, 1), cell(store.Key{Counter: likes.Likes, Item: item(9)}), views, counter))
	require.NoError(t, s.State(t.Context(), nil, nil))
}

// testDirtyConcurrent: every batch of many writers is named by a row of its own,
// which several cleaners remove once.
func testDirtyConcurrent(t *testing.T, s Store) {
	const writers, cleaners, rounds = 4, 3, 30
	var told, taken atomic.Int64
	parallel(t, writers+cleaners, func(ctx context.Context, i int) error {
		if i < writers {
			for n := range int64(rounds) {
				var dirty int64
				c := store.Commit{Writes: sorted([]store.Write{set(int64(i)+1, n%5+1, n), set(9, n%3+1, n)}), Dirty: &dirty}
				if err := s.Commit(ctx, c, make([]store.Written, len(c.Writes))); err != nil {
					return err
				}
				if dirty > 0 {
					told.Add(1)
				}
			}
			return nil
		}
		deadline := time.Now().Add(3 * time.Minute) // includes all the writers' flushes
		for time.Now().Before(deadline) {
			n, _, err := s.DirtyRows(ctx, store.MaxDirty)
			if err != nil {
				return err
			}
			if n == 0 && told.Load() == writers*rounds {
				return nil
			}
			rows, err := s.Dirty(ctx, 0, 5)
			if err != nil {
				return err
			}
			ids := make([]int64, 0, len(rows))
			for _, row := range rows {
				ids = append(ids, row.ID)
			}
			taken.Add(int64(len(rows)))
			if err := s.Clean(ctx, ids); err != nil {
				return err
			}
		}
		return fmt.Errorf("%d rows were told and not all were removed", told.Load())
	})
	require.EqualValues(t, writers*rounds, told.Load())
	require.GreaterOrEqual(t, taken.Load(), told.Load())
}
