package redis_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/redis/standin"
	containers "likectl/testcontainers"
)

// everywhere runs a test on one Redis, on a cluster and on the stand-in.
func everywhere(t *testing.T, f func(t *testing.T, addrs []string)) {
	both(t, f)
	t.Run("stand-in", func(t *testing.T) {
		server, err := standin.Start(t.Context())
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
			r.Note(t.Context(), []store.CellKey{k}, []store.CellValue{{Version: clock, N: liked}}, errs[:])
			require.NoError(t, errs[0])
		}
		get := func() store.Cell {
			t.Helper()
			var out [1]store.Cell
			r.Get(t.Context(), []store.CellKey{k}, out[:])
			require.NoError(t, out[0].Err)
			return out[0]
		}
		require.False(t, get().Present)
		note(1<<53+1, 1) // into an empty cell
		require.Equal(t, store.CellValue{Version: 1<<53 + 1, N: 1}, get().CellValue)
		note(1<<53, 0) // older, though not as a double
		require.Equal(t, store.CellValue{Version: 1<<53 + 1, N: 1}, get().CellValue)
		note(1<<53+2, 0)
		require.Equal(t, store.CellValue{Version: 1<<53 + 2}, get().CellValue)
		require.False(t, s.get(k)[0].Present, "the cell of the edge is another one")

		var errs [1]error
		r.Drop(t.Context(), []store.CellKey{k}, errs[:])
		require.NoError(t, errs[0])
		require.False(t, get().Present)
	})
}

// TestARecentOfAnotherHistoryIsNone: after a failover to an older copy the newest
// operation may be missing, and the one that is there is not the newest.
func TestARecentOfAnotherHistoryIsNone(t *testing.T) {
	server := containers.StartRedis(t)
	s := settled(t, config(server.Addr()))
	r, keys, errs, out := s.Recents(), []store.CellKey{edge(1, 2)}, make([]error, 1), make([]store.Cell, 1)
	r.Note(t.Context(), keys, []store.CellValue{{Version: 5, N: 1}}, errs)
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
	r.Note(t.Context(), keys, []store.CellValue{{Version: 4}}, errs)
	require.NoError(t, errs[0])
	r.Get(t.Context(), keys, out)
	require.Equal(t, store.CellValue{Version: 4}, out[0].CellValue, "what is of another history does not compare")
}

// TestAnOfferOfTheSameVersionDoesNotWin: it may have been read before a repair.
func TestAnOfferOfTheSameVersionDoesNotWin(t *testing.T) {
	everywhere(t, func(t *testing.T, addrs []string) {
		s := settled(t, config(addrs...))
		k := counter(1)
		id := store.MarkID{1}
		s.mark(id, k)
		put := func(id store.MarkID, v store.CellValue) {
			t.Helper()
			var errs [1]error
			s.Put(t.Context(), id, []store.CellKey{k}, []store.CellValue{v}, errs[:])
			require.NoError(t, errs[0])
		}
		put(id, store.CellValue{Epoch: 1, Version: 7, N: 70})
		put(store.MarkID{}, store.CellValue{Epoch: 1, Version: 7, N: 69})
		require.Equal(t, int64(70), s.get(k)[0].N)
		put(store.MarkID{}, store.CellValue{Epoch: 1, Version: 8, N: 80})
		require.Equal(t, int64(80), s.get(k)[0].N)
	})
}

func TestBeats(t *testing.T) {
	everywhere(t, func(t *testing.T, addrs []string) {
		s := settled(t, config(addrs...))
		now := time.Now().UTC().Truncate(time.Microsecond)
		got, err := s.Beats(t.Context())
		require.NoError(t, err)
		require.Empty(t, got)
		beat := func(b ...store.Beat) { t.Helper(); require.NoError(t, s.Beat(t.Context(), b)) }
		first := store.Beat{Cluster: 0, Partition: 64, At: now, Epoch: 3 << 32}
		second := store.Beat{Cluster: 1, Partition: 5, At: now.Add(time.Second), Epoch: 4, Applied: now.Add(-time.Minute)}
		beat(first, second)
		beat(store.Beat{Cluster: 1, Partition: 5, At: now, Epoch: 9}) // from a delayed writer
		got, err = s.Beats(t.Context())
		require.NoError(t, err)
		require.ElementsMatch(t, []store.Beat{first, second}, got)
		later := store.Beat{Cluster: 0, Partition: 64, At: now.Add(time.Hour), Epoch: 5 << 32}
		beat(later)
		got, err = s.Beats(t.Context())
		require.NoError(t, err)
		require.ElementsMatch(t, []store.Beat{later, second}, got)
		require.ErrorIs(t, s.Beat(t.Context(), []store.Beat{{Epoch: -1, At: now}}), likes.ErrInvalid)
		require.ErrorIs(t, s.Beat(t.Context(), []store.Beat{{At: now, Applied: time.Unix(-1, 0)}}), likes.ErrInvalid)

		// Somebody else's field is no beat, and does not hide the others.
		require.NoError(t, s.Client().HSet(t.Context(), s.BeatsKey(), "x", "y", "1:-2", "3:4").Err())
		got, err = s.Beats(t.Context())
		require.NoError(t, err)
		require.Len(t, got, 2)
	})
}

func TestBeats_WithoutItsAppliedTimeAHeartbeatIsMissing(t *testing.T) {
	everywhere(t, func(t *testing.T, addrs []string) {
		s := settled(t, config(addrs...))
		now := time.Now().UTC().Truncate(time.Microsecond)
		only := func() store.Beat {
			t.Helper()
			all, err := s.Beats(t.Context())
			require.NoError(t, err)
			require.Len(t, all, 1)
			return all[0]
		}
		said := store.Beat{Cluster: 1, Partition: 5, At: now, Epoch: 4, Applied: now.Add(-time.Hour)}
		require.NoError(t, s.Beat(t.Context(), []store.Beat{said}))
		require.Equal(t, said, only())
		require.Equal(t, fmt.Sprintf("%d:4", now.UnixMicro()), s.Client().HGet(t.Context(), s.BeatsKey(), "1:5").Val(), "73db2665 reads this")

		require.NoError(t, s.Client().HSet(t.Context(), s.BeatsKey(), "1:5", fmt.Sprintf("%d:4", now.UnixMicro()+1)).Err())
		all, err := s.Beats(t.Context())
		require.NoError(t, err)
		require.Empty(t, all, "the other fields are of another heartbeat")

		unknown := store.Beat{Cluster: 1, Partition: 5, At: now.Add(3 * time.Second), Epoch: 4}
		require.NoError(t, s.Beat(t.Context(), []store.Beat{unknown}))
		require.Equal(t, unknown, only(), "nobody can tell, which is said")
	})
}

func TestOnlyStoredRecentsAreShortened(t *testing.T) {
	everywhere(t, func(t *testing.T, addrs []string) {
		cfg := config(addrs...)
		s := settled(t, cfg)
		note := func(user int, clock int64) {
			var errs [1]error
			s.Recents().Note(t.Context(), []store.CellKey{edge(1, user)}, []store.CellValue{{Version: clock, N: 1}}, errs[:])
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
