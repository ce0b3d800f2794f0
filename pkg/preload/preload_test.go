package preload_test

import (
	"context"
	"errors"
	"runtime"
	"strconv"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/journal"
	"likectl/pkg/likes"
	"likectl/pkg/memory"
	"likectl/pkg/near"
	"likectl/pkg/preload"
	"likectl/pkg/store"
	"likectl/pkg/visibility"
)

// catalog has every text id and item, and caches counts as the tiers do.
type catalog struct {
	visibility.RowSource
	*near.Counts
	texts      map[int64]string
	statements int
	during     func() // runs inside a statement
}

func (c *catalog) Preload(_ context.Context, q preload.Query) (rows preload.Rows, _ error) {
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

func (c *catalog) ColdItems(counters []likes.Counter, items []likes.Item) []likes.Item {
	return c.Cold(0, counters, items)
}

func (c *catalog) ExpectCounts(q *preload.Query) func() {
	return func() {
		for _, item := range q.Counted {
			for _, counter := range q.Counters {
				c.Load(store.Key{Counter: counter, Item: item.Item}, near.Count{CellValue: store.CellValue{Epoch: 1 << 32, Version: 1 << 40, N: 1e6}}, time.Now())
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
	preload.New(preload.Config{Source: c, Up: func() bool { return true }, Guard: guard}).Page(t.Context(), nil, visibility.Anonymous, items, nil)
	require.Equal(t, items[:1], guard.Cold(visibility.Anonymous, items).Items, "it may have become private")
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
	recent, err1 := near.New[store.Key](near.Config{Entries: size.Entries / scale, Fresh: time.Second}, near.OlderCount)
	c := &catalog{Counts: near.NewCounts(recent, size.Items()/scale)}
	guard, err2 := visibility.New(visibility.Config{
		Source: memory.New(), Rows: c, Journal: follower, Cache: time.Hour, Stale: time.Hour, MaxEntries: 10, Records: c.Records(),
	})
	names, err3 := ids.Start(ids.Config{Secret: func() [16]byte { return [16]byte{1} }, Journal: follower, Entries: size.Items() / scale, Records: c.Records()})
	require.NoError(t, errors.Join(err1, err2, err3))
	loader := preload.New(preload.Config{Source: c, Up: func() bool { return true }, Names: names, Guard: guard, Counts: c, Records: c.Records()})
	counters := []likes.Counter{likes.Likes, likes.Views, likes.Shares, likes.Saves}
	pageAt := func(from int) (texts ids.Known, handles, keys []likes.Item) {
		texts[ids.Items], c.texts = map[int64]string{}, map[int64]string{}
		for n := from; n < from+page; n++ {
			text := strconv.Itoa(n)
			handle, key := ids.Handle(text), names.LikelyKey(ids.Name{Kind: ids.Items, Text: text})
			texts[ids.Items][handle], c.texts[key] = text, text
			handles, keys = append(handles, likes.Item{Type: 1, ID: likes.ItemID(handle)}), append(keys, likes.Item{Type: 1, ID: likes.ItemID(key)})
		}
		return texts, handles, keys
	}
	for from := 0; from < items; from += page {
		texts, handles, _ := pageAt(from)
		loader.Page(t.Context(), &texts, visibility.Anonymous, handles, counters)
	}
	require.Equal(t, items/page, c.statements)
	fixed := uint64(unsafe.Sizeof(*c.Counts))
	require.Less(t, (liveHeap()-before-fixed)*scale, uint64(256<<20))
	evicted := 0
	for from := 0; from < items; from += page {
		_, _, keys := pageAt(from)
		evicted += len(c.ColdItems(counters, keys)) + len(guard.Cold(visibility.Anonymous, keys).Items)
	}
	require.Less(t, evicted, items/50)
	require.NoError(t, names.Close(t.Context()))
}
