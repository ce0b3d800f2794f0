package preload_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/bubbletest"
	"likectl/pkg/ids"
	"likectl/pkg/internal/records"
	"likectl/pkg/journal"
	"likectl/pkg/likes"
	"likectl/pkg/memory"
	"likectl/pkg/near"
	"likectl/pkg/preload"
	"likectl/pkg/store"
	"likectl/pkg/visibility"
)

// instance has the caches of a server over one table, and is also their database and their log of changes.
type instance struct {
	catalog
	near.ChangeLog
	t        *testing.T
	follower *journal.Follower
	guard    *visibility.Guard
	names    *ids.Dictionary
	loader   *preload.Loader

	mu sync.Mutex
	// stored has the rows of text ids. requested and renewed count the items that statements have read.
	stored             map[int64]ids.Entry
	requested, renewed int
}

type inRequest struct{}

func (in *instance) Near() (*near.Counts, int64) { return in.Counts, 1 }

func (*instance) Changes(context.Context, string) ([]store.Key, string, bool, error) {
	return nil, "", true, nil
}

func (in *instance) Preload(ctx context.Context, q preload.Query) (preload.Rows, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if ctx.Value(inRequest{}) != nil {
		in.requested += max(len(q.Names), len(q.Items), len(q.Counted))
	} else {
		in.renewed += len(q.Items)
	}
	rows, err := in.catalog.Preload(ctx, q)
	for i, key := range q.Names {
		rows.Names[i] = in.stored[key]
	}
	return rows, err
}

func (in *instance) AddNames(_ context.Context, entries []ids.Entry) ([]ids.Entry, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, e := range entries {
		in.stored[e.Key] = e
	}
	return entries, nil
}

func (*instance) Names(context.Context, []int64) ([]ids.Entry, error) {
	return nil, errors.ErrUnsupported // only the loader may read
}

func onInstance(t *testing.T, f func(*instance)) {
	bubbletest.Run(t, func(t *testing.T) {
		recent, err1 := near.New[store.Key](near.Config{Entries: 1000, Fresh: time.Second}, near.OlderCount)
		in := &instance{catalog: catalog{Counts: near.NewCounts(recent, 1000)}, t: t, follower: journal.New(), stored: map[int64]ids.Entry{}}
		c := ids.Config{Store: in, Copy: in, Secret: func() [16]byte { return [16]byte{1} }}
		other, err2 := ids.Start(c)
		for n := range 20 {
			_, err := other.Keys(t.Context(), []ids.Name{{Kind: ids.Items, Text: strconv.Itoa(n)}}, ids.Create)
			require.NoError(t, err)
		}
		c.Journal, c.Records = in.follower, in.Records()
		names, err3 := ids.Start(c)
		guard, err4 := visibility.New(visibility.Config{
			Source: memory.New(), Rows: in, Journal: in.follower, Registered: true, Cache: time.Hour, Stale: time.Hour, MaxEntries: 10, Records: in.Records(),
		})
		require.NoError(t, errors.Join(err1, err2, err3, err4, other.Close(t.Context())))
		in.names, in.guard = names, guard
		in.loader = preload.New(preload.Config{Source: in, Up: func() bool { return true }, Names: names, Guard: guard, Counts: in, Records: in.Records()})
		in.pass(time.Minute)
		f(in)
		require.NoError(t, names.Close(t.Context()))
	})
}

func (in *instance) pass(d time.Duration) {
	time.Sleep(d)
	in.Poll(in.t.Context(), in, 1, time.Now())
	time.Sleep(time.Millisecond)
}

// find begins a request for ten items.
func (in *instance) find(first int) (context.Context, []likes.Item) {
	texts, items := ids.Known{ids.Items: {}}, make([]likes.Item, 10)
	for i := range items {
		text := strconv.Itoa(first + i)
		texts[ids.Items][ids.Handle(text)], items[i] = text, likes.Item{Type: 1, ID: likes.ItemID(ids.Handle(text))}
	}
	ctx := context.WithValue(in.t.Context(), inRequest{}, true)
	return in.loader.Find(ctx, new(records.Page), &texts, visibility.Anonymous, items, []likes.Counter{likes.Likes}), items
}

// finish requires that the rest of a request needs no statement.
func (in *instance) finish(ctx context.Context, items []likes.Item) {
	require.False(in.t, slices.ContainsFunc(items, func(item likes.Item) bool { return item.ID >= ids.FirstHandle }))
	require.Empty(in.t, in.guard.ColdIn(ctx, visibility.Anonymous, items).Items)
	decisions, err := in.guard.Look(ctx, visibility.Anonymous, items)
	require.NoError(in.t, err)
	require.True(in.t, decisions.At(0).Visible)
	missing, _ := in.PageIn(ctx, 1, []likes.Counter{likes.Likes}, items, func(int, store.Key, *near.Count) bool { return true })
	require.Empty(in.t, missing)
}

func TestARequestLooksEachItemUpOnce(t *testing.T) {
	onInstance(t, func(in *instance) {
		in.finish(in.find(0))
		require.Equal(in.t, 1, in.statements)
		in.pass(time.Minute)
		ctx, items := in.find(0)
		for _, item := range items { // a second lookup would find nothing
			p := in.Records().Lock(item, 0)
			p.Peek().Value = records.Record{}
			p.Unlock()
		}
		in.finish(ctx, items)
		require.Equal(in.t, 1, in.statements)
	})
}

func TestOtherRoutesFindATextIDInItsRecord(t *testing.T) {
	onInstance(t, func(in *instance) {
		_, items := in.find(0)
		keys, err := in.names.Keys(in.t.Context(), []ids.Name{{Kind: ids.Items, Text: "3"}}, ids.Cached)
		require.NoError(in.t, err)
		require.EqualValues(in.t, items[3].ID, keys[0])

		clear(in.stored) // a failover loses the rows
		in.follower.Touch(journal.All)
		_, items = in.find(0)
		require.GreaterOrEqual(in.t, items[3].ID, likes.ItemID(ids.FirstHandle))
	})
}

func TestNewItemsEvictNoCachedOne(t *testing.T) {
	onInstance(t, func(in *instance) {
		_, items := in.find(0)
		for n := range likes.ItemID(10_000) {
			neighbor := likes.Item{Type: 2, ID: items[n%10].ID} // in the same bucket of the journal
			in.guard.ForgetItem(neighbor)
			in.follower.Touch(journal.Inserted(journal.OfItem(neighbor)))
		}
		in.finish(in.find(0))
		require.Equal(in.t, 10, in.requested)

		in.follower.Touch(journal.OfItem(items[1]))
		in.guard.ForgetItem(items[2])
		require.Equal(in.t, items[1:3], in.guard.Cold(visibility.Anonymous, items).Items, "changed items are read again")
	})
}

func TestAnItemInUseIsRenewedOffTheRequestsPath(t *testing.T) {
	onInstance(t, func(in *instance) {
		ctx, stop := context.WithCancel(in.t.Context())
		var renewal sync.WaitGroup
		renewal.Go(func() { in.loader.Renew(ctx) })
		in.find(10) // these are never read again
		for range 30 {
			in.finish(in.find(0))
			in.pass(time.Minute)
		}
		in.mu.Lock()
		inUse := in.renewed
		in.mu.Unlock()
		in.pass(time.Hour)
		stop()
		renewal.Wait()
		require.Equal(in.t, 20, in.requested)
		require.LessOrEqual(in.t, inUse, 10*int(30*time.Minute/records.RenewAt))
		require.LessOrEqual(in.t, in.renewed, inUse+10, "a renewal is no use")
	})
}
