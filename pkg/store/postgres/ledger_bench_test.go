package postgres_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

// BenchmarkWindow applies new likes from a log in windows, all of one item (hot) or
// spread over a million, of 1 or 64 partitions, beside the same batches as plain replays.
// Every window leaves as many unpublished counters as it changes. It prints events/s,
// and per event the server's processor time and bytes of WAL.
func BenchmarkWindow(b *testing.B) {
	server := containers.SharedPostgres(b)
	for _, mix := range []string{"hot", "spread"} {
		for _, kind := range []string{"replay", "window/1", "window/64"} {
			for _, size := range []int{16, 512} {
				b.Run(fmt.Sprintf("%s/%s/%d", mix, kind, size), func(b *testing.B) { benchmarkWindow(b, server, mix, kind, size) })
			}
		}
	}
}

func benchmarkWindow(b *testing.B, server *containers.Postgres, mix, kind string, size int) {
	s := open(b, server.MigratedDatabase(b, "likectl_schema", postgres.SchemaUp))
	partitions := 1
	if kind == "window/64" {
		partitions = 64
	}
	shares := lease(b, s, partitions)
	ws, out := make([]store.Write, size), make([]store.Written, size)
	random, user := rand.New(rand.NewPCG(1, 9)), int64(0)
	w := store.Window{Topic: topic, TTL: life, Writes: ws, Advances: make([]store.Advance, partitions)}
	before, busy := server.WALStats(b), server.CPU(b)
	b.ReportAllocs()
	b.ResetTimer()
	for range b.N {
		for i := range ws {
			user++
			ws[i] = like(user, 1)
			if mix == "spread" {
				ws[i] = like(user, 1+random.Int64N(1_000_000))
			}
		}
		slices.SortFunc(ws, func(a, b store.Write) int { return a.Edge.Compare(b.Edge) })
		if kind == "replay" {
			require.NoError(b, s.Commit(b.Context(), store.Commit{Replay: true, Writes: ws}, out))
			continue
		}
		for i := range w.Advances {
			share := &shares[i]
			w.Advances[i] = store.Advance{Partition: i, Epoch: share.Epoch, From: share.Next, To: share.Next + 1, Unpublished: w.Advances[i].Unpublished[:0]}
			share.Next++
		}
		for i := range ws {
			if i > 0 && ws[i].Edge.Item == ws[i-1].Edge.Item {
				continue
			}
			a := &w.Advances[int(ws[i].Edge.Item.ID)%partitions]
			a.Unpublished = append(a.Unpublished, store.Key{Counter: likes.Likes, Item: ws[i].Edge.Item})
		}
		_, err := s.CommitWindow(b.Context(), w)
		require.NoError(b, err)
	}
	b.StopTimer()
	n := float64(b.N * size)
	b.ReportMetric(n/b.Elapsed().Seconds(), "events/s")
	b.ReportMetric(float64((server.CPU(b)-busy).Microseconds())/n, "serverµs/event")
	require.NoError(b, s.Close()) // sessions publish their statistics when they end
	var after containers.WALStats
	poll(b, "the sessions have reported", func() bool {
		last := after
		after = server.WALStats(b)
		return after.Syncs > before.Syncs && after == last
	})
	b.ReportMetric(float64(after.Bytes-before.Bytes)/n, "walB/event")
}
