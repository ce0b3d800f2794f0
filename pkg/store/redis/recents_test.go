package redis_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/redis/substitute"
	containers "likectl/testcontainers"
)

// everywhere runs a test on one Redis, on a cluster and on the stand-in.
func everywhere(t *testing.T, f func(t *testing.T, addrs []string)) {
	both(t, f)
	t.Run("stand-in", func(t *testing.T) {
		server, err := substitute.Start(t.Context())
		require.NoError(t, err)
		defer server.Close()
		f(t, []string{server.Addr()})
	})
}

func TestTheNewestRecentWins(t *testing.T) {
	everywhere(t, func(t *testing.T, addrs []string) {
		s := settled(t, config(addrs...))
		r, k := s.Recents(), edge(1, 2)
		note := func(clock, liked int64) {
			t.Helper()
			var errs [1]error
			r.Note(t.Context(), []store.CacheKey{k}, []store.CacheValue{{Version: clock, N: liked}}, errs[:])
			require.NoError(t, errs[0])
		}
		get := func() store.CacheEntry {
			t.Helper()
			var out [1]store.CacheEntry
			r.Get(t.Context(), []store.CacheKey{k}, out[:])
			require.NoError(t, out[0].Err)
			return out[0]
		}
		require.False(t, get().Present)
		note(1<<53+1, 1) // into an empty cell
		require.Equal(t, store.CacheValue{Version: 1<<53 + 1, N: 1}, get().CacheValue)
		note(1<<53, 0) // older, though not as a double
		require.Equal(t, store.CacheValue{Version: 1<<53 + 1, N: 1}, get().CacheValue)
		note(1<<53+2, 0)
		require.Equal(t, store.CacheValue{Version: 1<<53 + 2}, get().CacheValue)
		require.False(t, s.get(k)[0].Present, "the cell of the edge is another one")

		var errs [1]error
		r.Drop(t.Context(), []store.CacheKey{k}, errs[:])
		require.NoError(t, errs[0])
		require.False(t, get().Present)
	})
}

// TestARecentOfAnotherHistoryIsNone: after a failover to an older copy the newest
// operation may be missing, and the one that is there is not the newest.
func TestARecentOfAnotherHistoryIsNone(t *testing.T) {
	server := containers.StartRedis(t)
	s := settled(t, config(server.Addr()))
	r, keys, errs, out := s.Recents(), []store.CacheKey{edge(1, 2)}, make([]error, 1), make([]store.CacheEntry, 1)
	r.Note(t.Context(), keys, []store.CacheValue{{Version: 5, N: 1}}, errs)
	require.NoError(t, errs[0])
	c := direct(t, server.Addr())
	require.NoError(t, c.Save(t.Context()).Err())
	server.Kill(t)
	server.Start(t)
	require.Eventually(t, func() bool {
		r.Get(t.Context(), keys, out)
		return out[0].Err == nil
	}, time.Minute, 10*time.Millisecond)
	require.False(t, out[0].Present)
	r.Note(t.Context(), keys, []store.CacheValue{{Version: 4}}, errs)
	require.NoError(t, errs[0])
	r.Get(t.Context(), keys, out)
	require.Equal(t, store.CacheValue{Version: 4}, out[0].CacheValue, "what is of another history does not compare")
}

// TestAnOfferOfTheSameVersionDoesNotWin: it may have been read before a repair.
func TestAnOfferOfTheSameVersionDoesNotWin(t *testing.T) {
	everywhere(t, func(t *testing.T, addrs []string) {
		s := settled(t, config(addrs...))
		k := counter(1)
		id := store.LeaseID{1}
		s.mark(id, k)
		put := func(id store.LeaseID, v store.CacheValue) {
			t.Helper()
			var errs [1]error
			s.Put(t.Context(), id, []store.CacheKey{k}, []store.CacheValue{v}, errs[:])
			require.NoError(t, errs[0])
		}
		put(id, store.CacheValue{Epoch: 1, Version: 7, N: 70})
		put(store.LeaseID{}, store.CacheValue{Epoch: 1, Version: 7, N: 69})
		require.Equal(t, int64(70), s.get(k)[0].N)
		put(store.LeaseID{}, store.CacheValue{Epoch: 1, Version: 8, N: 80})
		require.Equal(t, int64(80), s.get(k)[0].N)
	})
}

func TestBeats(t *testing.T) {
	everywhere(t, func(t *testing.T, addrs []string) {
		s := settled(t, config(addrs...))
		now := time.Now().UTC().Truncate(time.Microsecond)
		got, err := s.Heartbeats(t.Context())
		require.NoError(t, err)
		require.Empty(t, got)
		heartbeat := func(b ...store.Heartbeat) { t.Helper(); require.NoError(t, s.Heartbeat(t.Context(), b)) }
		first := store.Heartbeat{Database: 0, Partition: 64, At: now, Epoch: 3 << 32}
		second := store.Heartbeat{Database: 1, Partition: 5, At: now.Add(time.Second), Epoch: 4, Applied: now.Add(-time.Minute)}
		heartbeat(first, second)
		heartbeat(store.Heartbeat{Database: 1, Partition: 5, At: now, Epoch: 9}) // from a delayed writer
		got, err = s.Heartbeats(t.Context())
		require.NoError(t, err)
		require.ElementsMatch(t, []store.Heartbeat{first, second}, got)
		later := store.Heartbeat{Database: 0, Partition: 64, At: now.Add(time.Hour), Epoch: 5 << 32}
		heartbeat(later)
		got, err = s.Heartbeats(t.Context())
		require.NoError(t, err)
		require.ElementsMatch(t, []store.Heartbeat{later, second}, got)
		require.ErrorIs(t, s.Heartbeat(t.Context(), []store.Heartbeat{{Epoch: -1, At: now}}), likes.ErrInvalid)
		require.ErrorIs(t, s.Heartbeat(t.Context(), []store.Heartbeat{{At: now, Applied: time.Unix(-1, 0)}}), likes.ErrInvalid)

		// Somebody else's field is no beat, and does not hide the others.
		require.NoError(t, s.Client().HSet(t.Context(), s.HeartbeatsKey(), "x", "y", "1:-2", "3:4").Err())
		got, err = s.Heartbeats(t.Context())
		require.NoError(t, err)
		require.Len(t, got, 2)
	})
}

func TestBeats_WithoutItsAppliedTimeAHeartbeatIsMissing(t *testing.T) {
	everywhere(t, func(t *testing.T, addrs []string) {
		s := settled(t, config(addrs...))
		now := time.Now().UTC().Truncate(time.Microsecond)
		only := func() store.Heartbeat {
			t.Helper()
			all, err := s.Heartbeats(t.Context())
			require.NoError(t, err)
			require.Len(t, all, 1)
			return all[0]
		}
		said := store.Heartbeat{Database: 1, Partition: 5, At: now, Epoch: 4, Applied: now.Add(-time.Hour)}
		require.NoError(t, s.Heartbeat(t.Context(), []store.Heartbeat{said}))
		require.Equal(t, said, only())
		require.Equal(t, fmt.Sprintf("%d:4", now.UnixMicro()), s.Client().HGet(t.Context(), s.HeartbeatsKey(), "1:5").Val(), "73db2665 reads this")

		require.NoError(t, s.Client().HSet(t.Context(), s.HeartbeatsKey(), "1:5", fmt.Sprintf("%d:4", now.UnixMicro()+1)).Err())
		all, err := s.Heartbeats(t.Context())
		require.NoError(t, err)
		require.Empty(t, all, "the other fields are of another heartbeat")

		unknown := store.Heartbeat{Database: 1, Partition: 5, At: now.Add(3 * time.Second), Epoch: 4}
		require.NoError(t, s.Heartbeat(t.Context(), []store.Heartbeat{unknown}))
		require.Equal(t, unknown, only(), "nobody can tell, which is said")
	})
}

func TestOnlyStoredRecentsAreShortened(t *testing.T) {
	everywhere(t, func(t *testing.T, addrs []string) {
		cfg := config(addrs...)
		s := settled(t, cfg)
		note := func(user int, clock int64) {
			var errs [1]error
			s.Recents().Note(t.Context(), []store.CacheKey{edge(1, user)}, []store.CacheValue{{Version: clock, N: 1}}, errs[:])
			require.NoError(t, errs[0])
		}
		short := func(user int) bool {
			ttl := s.Client().TTL(t.Context(), fmt.Sprint(cfg.Prefix, "r:e:1:1:1:", user)).Val()
			require.Positive(t, ttl)
			return ttl <= 10*time.Minute
		}
		const clock = 1 << 53
		note(1, clock)
		note(2, clock+1)
		s.ShortenRecents(t.Context(), []store.Write{{Edge: edge(1, 1), Clock: clock}, {Edge: edge(1, 2), Clock: clock}, {Edge: edge(1, 3), Clock: clock}}, 10*time.Minute)
		require.True(t, short(1))
		require.False(t, short(2), "a newer operation is still in the log")
		note(1, clock+1)
		require.False(t, short(1), "and gets the full time again")
	})
}
