package preload_test

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/serving/preload"
	"likectl/pkg/store"
	"likectl/testcontainers/support/memory"
)

// catalog has every text id and item, and caches counts as the tiers do.
type catalog struct {
	visibility.RowSource
	*localcache.Counts
	texts      map[int64]string
	statements int
	during     func() // runs inside a statement
}

func (c *catalog) Preload(_ context.Context, q store.PreloadQuery) (rows store.PreloadRows, _ error) {
	if c.statements++; c.during != nil {
		c.during()
	}
	for _, key := range q.Names {
		rows.Names = append(rows.Names, ids.Entry{Key: key, Text: c.texts[key]})
	}
	for _, item := range q.Items {
		rows.Items = append(rows.Items, visibility.Item{Item: item, Owner: 1 << 60, Level: visibility.Public, State: visibility.Live})
	}
	return rows, nil
}

func (c *catalog) LocalCache() (*localcache.Counts, int64) { return c.Counts, 0 }

// uncached returns the items whose rows the guard lacks.
func uncached(guard *visibility.Guard, items []likes.Item) []likes.Item {
	check := guard.Begin(nil)
	return slices.DeleteFunc(slices.Clone(items), func(item likes.Item) bool { return !check.LacksItem(item) })
}

func (c *catalog) ExpectCounts(q *store.PreloadQuery) func() {
	return func() {
		for _, item := range q.Counted {
			for _, counter := range q.Counters {
				c.Load(store.Key{Counter: counter, Item: item.Item}, localcache.Count{CacheValue: store.CacheValue{Epoch: 1 << 32, Version: 1 << 40, N: 1e6}}, time.Now())
			}
		}
	}
}

func TestAChangeDuringTheStatementIsNotMissed(t *testing.T) {
	follower, items := journal.New(), make([]likes.Item, 5)
	for i := range items {
		items[i] = likes.Item{Type: 1, ID: likes.ItemID(i + 1)}
	}
	c := &catalog{during: func() { follower.Touch(journal.OfItem(items[0])) }}
	guard, err := visibility.New(visibility.Config{Source: memory.New(), Rows: c, Journal: follower, Cache: time.Hour, Stale: time.Hour, MaxEntries: 1000})
	require.NoError(t, err)
	var wants []preload.Want
	for _, item := range items {
		wants = append(wants, preload.Want{Item: item, Facts: true})
	}
	preload.New(preload.Config{Sources: []preload.Database{{Primary: c}}, Guard: guard}).Load(t.Context(), wants)
	require.Equal(t, items[:1], uncached(guard, items), "it may have become private")
}

func liveHeap() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// All sizes are a 32nd of the defaults. The shards are then uneven, so a few items are evicted.
func TestAMillionItemsFitIn256MB(t *testing.T) {
	const scale, items, page = 32, 1_000_000 / 32, 250
	follower, size := journal.New(), config.Default().Near
	before := liveHeap()
	recent, err1 := localcache.New[store.Key](localcache.Config{Entries: size.Entries / scale, Fresh: time.Second}, localcache.OlderCount)
	c := &catalog{Counts: localcache.NewCounts(recent, size.Items()/scale)}
	guard, err2 := visibility.New(visibility.Config{
		Source: memory.New(), Rows: c, Journal: follower, Cache: time.Hour, Stale: time.Hour, MaxEntries: 10, Records: c.Records(),
	})
	names, err3 := ids.Start(ids.Config{Secret: func() [16]byte { return [16]byte{1} }, Journal: follower, Entries: size.Items() / scale, Records: c.Records()})
	require.NoError(t, errors.Join(err1, err2, err3))
	loader := preload.New(preload.Config{Sources: []preload.Database{{Primary: c}}, Names: names, Guard: guard, Counts: c, Records: c.Records()})
	counters := []likes.Counter{likes.Likes, likes.Views, likes.Shares, likes.Saves}
	pageAt := func(from int) (wants []preload.Want, keys []likes.Item) {
		c.texts = map[int64]string{}
		for n := from; n < from+page; n++ {
			name := ids.Name{Kind: ids.Items, Text: strconv.Itoa(n)}
			key := likes.Item{Type: 1, ID: likes.ItemID(names.LikelyKey(name))}
			c.texts[int64(key.ID)] = name.Text
			wants = append(wants, preload.Want{Name: name}, preload.Want{Item: key, Facts: true, Counts: true})
			keys = append(keys, key)
		}
		for _, counter := range counters {
			wants = append(wants, preload.Want{Counter: counter})
		}
		return wants, keys
	}
	for from := 0; from < items; from += page {
		wants, _ := pageAt(from)
		loader.Load(t.Context(), wants)
	}
	require.Equal(t, items/page, c.statements)
	fixed := uint64(unsafe.Sizeof(*c.Counts))
	require.Less(t, (liveHeap()-before-fixed)*scale, uint64(256<<20))
	evicted := 0
	for from := 0; from < items; from += page {
		_, keys := pageAt(from)
		c.Lacking(nil, 0, counters, keys, func(int) { evicted++ })
		evicted += len(uncached(guard, keys))
	}
	require.Less(t, evicted, items/50)
	require.NoError(t, names.Close(t.Context()))
}
