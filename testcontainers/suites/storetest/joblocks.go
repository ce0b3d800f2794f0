package storetest

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store"
)

func testTurns(t *testing.T, s Store) {
	var mine atomic.Int64
	done := make(chan error)
	for range 16 {
		go func() {
			ok, err := s.LockRound(t.Context(), "a", time.Hour)
			if ok {
				mine.Add(1)
			}
			done <- err
		}()
	}
	for range 16 {
		require.NoError(t, <-done)
	}
	require.EqualValues(t, 1, mine.Load(), "callers whose turn it was")
	ok, err := s.LockRound(t.Context(), "b", time.Hour)
	require.NoError(t, err)
	require.True(t, ok, "another turn is another one's")
	require.Eventually(t, func() bool {
		ok, err := s.LockRound(t.Context(), "a", 10*time.Millisecond)
		require.NoError(t, err)
		return ok
	}, time.Minute, time.Millisecond, "a turn comes back")
}

func testSample(t *testing.T, s Store) {
	keys, err := s.Sample(t.Context(), 10)
	require.NoError(t, err)
	require.Empty(t, keys)
	writes := make([]store.Write, 300)
	for i := range writes {
		writes[i] = set(1, int64(i+1), 1)
	}
	require.NoError(t, s.Commit(t.Context(), store.Commit{Writes: writes}, make([]store.Written, len(writes))))
	require.NoError(t, s.Add(t.Context(), []store.Add{view(10, 1, 1)}, nil, make([]store.Added, 1)))
	all, err := s.Sample(t.Context(), 1000)
	require.NoError(t, err)
	require.Len(t, all, 300, "every counter with edges, and no tally")
	seen := map[store.Key]bool{}
	for _, k := range all {
		require.False(t, seen[k], "%v twice", k)
		seen[k] = true
	}
	some, err := s.Sample(t.Context(), 7)
	require.NoError(t, err)
	require.Len(t, some, 7)
	for _, k := range some {
		require.True(t, seen[k], "%v is no counter", k)
	}
}
