package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/benchmarks/bench"
	"likectl/migrate/tablecopy"
	"likectl/pkg/changes"
	"likectl/pkg/changes/toplists"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/fold"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/postgres/globalcounts"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/configtest"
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
	keys, counts, names := make([]store.Key, 1000), make([]store.RegionCount, 1000), make([]ids.Entry, 1000)
	for i := range keys {
		keys[i] = store.Key{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(i + 1)}}
		counts[i] = store.RegionCount{Key: keys[i], Region: "us-west", N: 1, Version: 1, At: time.Now()}
	}

	c := configtest.Redis(node.Addr())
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
	direct := driver.NewClient(&driver.Options{Addr: node.Addr()})
	flood := func() error { return direct.Del(ctx, c.Prefix+"changed").Err() } // Announce would pace it
	measure("floodAnnouncement", node.Container, 5000, 1, flood)
	measure("floodPoll, with an announcement", node.Container, 2000, 1, func() error { return errors.Join(flood(), poll()) })

	var both [2]*postgres.Store
	for i := range both {
		both[i], err = postgres.Open(ctx, config.Default().Postgres.Store(config.Secret(pg.MigratedDatabase(b, "likectl_schema", postgres.SchemaUp))))
		require.NoError(b, err)
	}
	rows := tablecopy.Copier{Name: "region", From: both[0].Tables(), To: both[1].Tables(), Tables: tables.Spreadable()}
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

	feed := &changes.Feed{
		Databases: []changes.Database{both[1]}, Registers: func() bool { return false }, Instance: "bench", Retention: time.Hour,
		Log: slog.Default(), Edges: both[1], Catalog: both[1], Types: likes.DefaultItemTypes(),
	}
	require.NoError(b, feed.Record(ctx))
	stop := run(b, func(ctx context.Context) { feed.Run(ctx, nil) })
	rank(b, feed, 0) // builds the lists, so that later runs only follow the feed
	stop()
	const rounds, each = 3, 100_000
	most := int64(0)
	for round := range rounds {
		most += commitLikes(b, both[1], round*each, each)
		measure("feedJob", pg.Container, 1, each, func() error { return feed.Settle(ctx) })
		measure("topJob", pg.Container, 1, each, func() error { rank(b, feed, most); return nil })
	}
	require.NoError(b, errors.Join(cache.Close(), direct.Close(), both[0].Close(), both[1].Close(), shared.Close()))
}

// commitLikes stores likes of a million items, by Zipf's law. It returns those of the first item, which also gets the last like.
func commitLikes(b *testing.B, db *postgres.Store, after, n int) (first int64) {
	ms := make([]likes.Mutation, n)
	for i := range ms {
		item := likes.Item{Type: 1, ID: likes.ItemID(math.Pow(1e6, rand.Float64()))}
		if item.ID == 1 || i == n-1 {
			item.ID, first = 1, first+1
		}
		ms[i] = likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: item, User: likes.UserID(1 + after + i)}, Fixed: likes.ClockAt(time.Now(), 1)}
	}
	for window := range slices.Chunk(ms, 500) {
		var f fold.Folder
		writes := f.Replay(window)
		require.NoError(b, db.Commit(b.Context(), store.Commit{Replay: true, Writes: writes}, f.Written()))
	}
	return first
}

func run(b *testing.B, work func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(b.Context())
	var job sync.WaitGroup
	job.Go(func() { work(ctx) })
	return func() { cancel(); job.Wait() }
}

// rank runs the job of the top lists until the first item has so many likes in the last hour.
func rank(b *testing.B, feed *changes.Feed, want int64) {
	lists := toplists.New(feed, func(context.Context) (toplists.Stores, error) { return toplists.Stores{}, nil })
	defer run(b, lists.Run)()
	require.Eventually(b, func() bool {
		list, err := lists.Read(b.Context(), toplists.Query{Board: toplists.Board{Counter: likes.Likes, Type: 1}, Window: toplists.Hour})
		return err == nil && (want == 0 || len(list.Items) > 0 && list.Items[0].Count == want)
	}, time.Minute, 200*time.Millisecond)
}
