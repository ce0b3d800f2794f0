package conformancetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likectl"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/longtest"
)

func posts(names ...string) (items []likectl.Item) {
	for _, name := range names {
		items = append(items, likectl.Item{Type: "post", ID: name})
	}
	return items
}

func TestABatchOfViewsCountsOnce(t *testing.T) {
	for tier := 1; tier <= 4; tier++ {
		t.Run(fmt.Sprint("tier ", tier), func(t *testing.T) {
			t.Parallel()
			killDuringViews(t, serveTier(t, tier, nil))
		})
	}
}

func TestABatchOfViewsCountsOnceOnRealServers(t *testing.T) {
	longtest.Only(t, "crashes")
	for tier := 1; tier <= 4; tier++ {
		t.Run(fmt.Sprint("tier ", tier), func(t *testing.T) {
			name := tiertest.NameOf(t)
			env := []string{"LIKECTL_EMBEDDED=false", "LIKECTL_POSTGRES_DSN=" + containers.SharedPostgres(t).Database(t)}
			if tier >= 2 {
				env = append(env, "LIKECTL_REDIS_ADDRS="+containers.StartRedis(t).Addr())
			}
			if tier >= 3 {
				env = append(env, "LIKECTL_KAFKA_ADDRS="+containers.SharedKafka(t).Addr(), "LIKECTL_KAFKA_REPLICATION=1", "LIKECTL_KAFKA_MIN_ISR=1",
					"LIKECTL_KAFKA_TOPIC=likes-"+name, "LIKECTL_KAFKA_DEAD_LETTER_TOPIC=dead-"+name)
			}
			if tier >= 4 {
				env = append(env, "LIKECTL_CASSANDRA_ADDRS="+containers.SharedCassandra(t).Addr(), "LIKECTL_CASSANDRA_REPLICATION=1",
					"LIKECTL_CASSANDRA_KEYSPACE=likes_"+name)
			}
			tiertest.Likectl(t, tiertest.Build(t), append(env, fmt.Sprint("LIKECTL_TIER=", tier)), "schema", "up", "-c", tierFile(t))
			killDuringViews(t, serveTier(t, tier, env))
		})
	}
}

// killDuringViews kills a server while batches are in flight. It then repeats those, and half of the acknowledged ones.
func killDuringViews(t *testing.T, server *tiertest.Server) {
	ctx, c := t.Context(), dial(t, server.URL)
	items := posts("a", "b", "c", "d", "e", "f", "g", "h", "i", "a")
	send := func(o likectl.ViewOptions) error {
		viewed, err := c.Views(ctx, "ann", items, o)
		if i := slices.IndexFunc(viewed, func(v likectl.Viewed) bool { return v.Err != nil }); i >= 0 {
			return viewed[i].Err
		}
		return err
	}
	var mu sync.Mutex
	var repeats []string
	var events, acknowledged atomic.Int64
	var senders sync.WaitGroup
	sending, stop := context.WithCancel(ctx)
	defer stop()
	for range 4 {
		senders.Go(func() {
			for sending.Err() == nil {
				event := likectl.NewEventID()
				n := events.Add(1)
				err := send(likectl.ViewOptions{EventID: event})
				if err == nil {
					acknowledged.Add(1)
				}
				if err != nil || n%2 == 0 {
					mu.Lock()
					repeats = append(repeats, event)
					mu.Unlock()
				}
			}
		})
	}
	require.Eventually(t, func() bool { return acknowledged.Load() >= 40 }, time.Minute, time.Millisecond)
	require.NoError(t, server.Kill())
	stop()
	senders.Wait()
	require.NoError(t, server.Start(ctx))

	deliver := func(o likectl.ViewOptions) {
		require.Eventually(t, func() bool { return send(o) == nil }, time.Minute, 10*time.Millisecond)
	}
	for _, event := range repeats {
		deliver(likectl.ViewOptions{EventID: event})
	}
	deliver(likectl.ViewOptions{Counter: "plays", EventID: likectl.NewEventID()}) // it follows the repeats in the log
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		page, err := c.Reactions(ctx, "", items, "views", "plays")
		require.NoError(t, err)
		for _, r := range page {
			require.Equal(t, map[string]int64{"views": events.Load(), "plays": 1}, r.Counts, r.Item)
		}
	}, time.Minute, 20*time.Millisecond)
}

func TestViewsFailByItem(t *testing.T) {
	t.Parallel()
	server := serveTier(t, 1, []string{"LIKECTL_LIMITS_ENABLED=true"})
	ctx, c := t.Context(), dial(t, server.URL)
	items := posts("open", "private", "hidden", strings.Repeat("x", 513))
	require.NoError(t, c.SetItem(ctx, items[1], likectl.ItemSettings{Owner: "cy", Visibility: "private"}))
	require.NoError(t, c.SetItem(ctx, items[2], likectl.ItemSettings{Owner: "cy", Counts: "hidden"}))
	check := func(c *likectl.Client, o likectl.ViewOptions, count int64) {
		viewed, err := c.Views(ctx, "", items, o)
		require.NoError(t, err)
		require.Equal(t, likectl.Viewed{Item: items[0], Result: likectl.Result{Count: count, HasCount: true}}, viewed[0])
		require.ErrorIs(t, viewed[1].Err, likectl.ErrNotFound)
		require.Equal(t, likectl.Viewed{Item: items[2]}, viewed[2])
		require.ErrorIs(t, viewed[3].Err, likectl.ErrInvalid)
	}
	event := likectl.ViewOptions{EventID: likectl.NewEventID()}
	check(c, event, 1)
	check(dial(t, server.URL), event, 1)

	crowd := make([]likectl.Item, 100)
	for i := range crowd {
		crowd[i] = likectl.Item{Type: "post", ID: fmt.Sprint(i)}
	}
	for round := range int64(7) { // the limit of one address is 600 a minute
		viewed, err := c.Views(ctx, "", crowd, likectl.ViewOptions{})
		require.NoError(t, err)
		for _, v := range viewed {
			require.NoError(t, v.Err)
			require.Equal(t, round+1, v.Count)
		}
	}
	check(c, likectl.ViewOptions{}, 2)
	require.ErrorIs(t, errOf(c.Views(ctx, "ann", slices.Concat(crowd, items[:1]), likectl.ViewOptions{})), likectl.ErrInvalid)
	require.ErrorIs(t, errOf(c.Views(ctx, "ann", items, likectl.ViewOptions{Counter: "shares"})), likectl.ErrInvalid)
}
