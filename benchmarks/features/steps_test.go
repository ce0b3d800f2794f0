package main

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/benchmarks/bench"
	"likectl/migrate/copier"
	"likectl/pkg/config"
	"likectl/pkg/global"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/postgres/globalcounts"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/tables"
	containers "likectl/testcontainers"
)

// BenchmarkSteps prints CPU times for benchmarks/capacity/fleet.go. Run it with -benchtime 1x -v.
func BenchmarkSteps(b *testing.B) {
	ctx, pg, node := b.Context(), containers.StartPostgres(b), containers.StartRedis(b)
	measure := func(name string, server *containers.Container, calls, units int, step func() error) {
		theirs, own := server.CPU(b), bench.CPU(os.Getpid())
		for range calls {
			require.NoError(b, step())
		}
		each := func(d time.Duration) float64 { return float64(d.Microseconds()) / float64(calls*units) }
		b.Logf("%s: client %.3f µs, server %.3f µs", name, each(bench.CPU(os.Getpid())-own), each(server.CPU(b)-theirs))
	}
	keys, counts, names := make([]store.Key, 1000), make([]global.Count, 1000), make([]ids.Entry, 1000)
	for i := range keys {
		keys[i] = store.Key{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(i + 1)}}
		counts[i] = global.Count{Key: keys[i], Region: "us-west", N: 1, Version: 1, At: time.Now()}
	}

	c := redis.Default(node.Addr())
	c.Timeout = time.Minute
	cache, err := redis.Open(ctx, c)
	require.NoError(b, err)
	var cursor string
	mark := func() bool { _, cursor, _, _ = cache.Changes(ctx, ""); return cursor != "" }
	poll := func() error { _, _, _, err := cache.Changes(ctx, cursor); return err }
	require.Eventually(b, mark, time.Minute, 100*time.Millisecond)
	measure("changesPoll", node.Container, 2000, 1, poll)
	measure("announcement", node.Container, 2000, 1, func() error { return cache.Announce(ctx, keys[:1]) })
	measure("announcedCount", node.Container, 100, len(keys), func() error { return cache.Announce(ctx, keys) }) // more would be a flood
	require.True(b, mark())
	for range 100 {
		require.NoError(b, cache.Announce(ctx, keys[:100]))
	}
	measure("polledCount", node.Container, 300, 100*100, poll)
	for range 300 {
		require.NoError(b, cache.Announce(ctx, keys))
	}
	measure("floodAnnouncement", node.Container, 5000, 1, func() error { return cache.Announce(ctx, keys[:100]) })
	measure("floodPoll, with an announcement", node.Container, 2000, 1, func() error { return errors.Join(cache.Announce(ctx, keys[:200]), poll()) })

	var both [2]*postgres.Store
	for i := range both {
		both[i], err = postgres.Open(ctx, config.Default().Postgres.Store(config.Secret(pg.MigratedDatabase(b, "likectl_schema", postgres.SchemaUp))))
		require.NoError(b, err)
	}
	rows := copier.Copier{Name: "region", From: both[0].Tables(), To: both[1].Tables(), Tables: tables.Spreadable()}
	require.NoError(b, rows.Start(ctx))
	for page := range 20 {
		for i := range names {
			names[i] = ids.Entry{Key: int64(1 + page + 20*i), Digest: 1, Text: fmt.Sprintf("%036d", i)}
		}
		_, err := both[0].AddNames(ctx, names)
		require.NoError(b, err)
	}
	measure("copiedRow", pg.Container, 1, 20*len(names), func() error { _, err := rows.Drain(ctx); return err })

	shared, err := globalcounts.Open(ctx, pg.Database(b))
	require.NoError(b, err)
	require.NoError(b, shared.SchemaUp(ctx))
	measure("globalCount", pg.Container, 20, 500, func() error { return shared.Put(ctx, counts[:500]) })
	require.NoError(b, errors.Join(cache.Close(), both[0].Close(), both[1].Close(), shared.Close()))
}
