package localcache_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
	"likectl/testcontainers/support/bubbletest"
)

// watched is a cache with the log that it polls.
type watched struct {
	*localcache.Counts
	localcache.ChangeLog
	t          *testing.T
	generation int64
	changed    []store.Key
	gap        bool
	err        error
}

func (w *watched) Changes(context.Context, string) ([]store.Key, string, bool, error) {
	defer func() { w.changed, w.gap = nil, false }()
	return w.changed, "", !w.gap, w.err
}

func (w *watched) pollAfter(d time.Duration) {
	time.Sleep(d)
	w.Poll(w.t.Context(), w, w.generation, time.Now())
	time.Sleep(time.Millisecond)
}

func (w *watched) served(counters ...likes.Counter) (values []store.CacheValue) {
	w.Serve(nil, w.generation, counters, []likes.Item{post.Item}, func(_ int, _ store.Key, v *localcache.Count) bool {
		values = append(values, v.CacheValue)
		return true
	})
	return values
}

func (w *watched) lacking(counters []likes.Counter, items []likes.Item) (cold []likes.Item) {
	w.Lacking(nil, 1, counters, items, func(i int) { cold = append(cold, items[i]) })
	return cold
}

var (
	post  = store.Key{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 7}}
	seven = localcache.Count{CacheValue: store.CacheValue{Epoch: 1 << 32, Version: 9, N: 7}}
)

func onWatched(t *testing.T, f func(*testing.T, *watched)) {
	bubbletest.Run(t, func(t *testing.T) {
		recent, err := localcache.New[store.Key](localcache.Config{Entries: 1, Fresh: time.Second}, localcache.OlderCount)
		require.NoError(t, err)
		w := &watched{Counts: localcache.NewCounts(recent, 1000), t: t, generation: 1}
		w.pollAfter(time.Minute)
		f(t, w)
	})
}

func TestCounts_AreKeptUntil(t *testing.T) {
	during := func(event func(*watched)) func(*watched) {
		return func(w *watched) {
			began := time.Now()
			event(w)
			w.pollAfter(0)
			w.Truth(post, seven, began)
		}
	}
	change, gap := func(w *watched) { w.changed = []store.Key{post} }, func(w *watched) { w.gap = true }
	for name, event := range map[string]func(*watched){
		"a change": change, "a change during the read": during(change),
		"a gap": gap, "a gap during the read": during(gap),
		"a new generation": func(w *watched) { w.generation++ },
		"a replay":         func(w *watched) { w.Expire(post) },
		"late heartbeats":  func(w *watched) { w.generation = 0 },
		"a failed poll":    func(w *watched) { w.err = likes.ErrUnavailable },
		"the maximum age":  func(*watched) { time.Sleep(journal.MaxAge) },
	} {
		t.Run(name, func(t *testing.T) {
			onWatched(t, func(t *testing.T, w *watched) {
				w.Truth(post, seven, time.Now())
				w.changed = []store.Key{{Counter: likes.Views, Item: post.Item}}
				w.pollAfter(time.Minute)
				require.Equal(t, []store.CacheValue{seven.CacheValue}, w.served(likes.Likes))
				event(w)
				w.pollAfter(time.Second)
				require.Empty(t, w.served(likes.Likes))
				last, _ := w.Last(post)
				require.Equal(t, seven.CacheValue, last.CacheValue)
			})
		})
	}
}

func TestCounts_DoNotOutliveTheirGenerationOrEpoch(t *testing.T) {
	onWatched(t, func(t *testing.T, w *watched) {
		w.Truth(post, seven, time.Now())
		w.pollAfter(time.Minute)
		w.generation++
		require.Empty(t, w.served(likes.Likes), "also before the next poll")
		w.generation--
		later := seven
		later.Epoch++
		w.Truth(store.Key{Counter: likes.Views, Item: post.Item}, later, time.Now())
		require.Empty(t, w.served(likes.Likes), "a record has one epoch")
	})
}

func TestCounts_KeepAnyNumberOfCountersAndNeverAWrongValue(t *testing.T) {
	for _, factor := range []int64{1, -1 << 50} {
		onWatched(t, func(t *testing.T, w *watched) {
			counters, items := likes.PossibleSetCounters(), []likes.Item{post.Item}
			require.Contains(t, w.lacking(counters, items), post.Item)
			var want []store.CacheValue
			for n, c := range counters {
				want = append(want, store.CacheValue{Epoch: 1 << 32, Version: int64(100 - n), N: int64(n) * factor})
				w.Load(store.Key{Counter: c, Item: post.Item}, localcache.Count{CacheValue: want[n]}, time.Now())
			}
			w.pollAfter(time.Minute)
			require.Empty(t, w.lacking(counters, items))
			require.Subset(t, want, w.served(counters...))
			require.Equal(t, factor == 1, slices.Equal(want, w.served(counters...)), "only huge counts do not fit")
		})
	}
}

func TestCounts_ShareALoadedItemOnceItIsPopular(t *testing.T) {
	onWatched(t, func(t *testing.T, w *watched) {
		shared := make(chan []store.Key, 100)
		go w.SharePopular(t.Context(), func(_ context.Context, keys []store.Key, _ []localcache.Answer[localcache.Count]) { shared <- keys })
		w.Load(post, seven, time.Now())
		for reads := range 50 {
			require.Len(t, shared, min(reads/16, 1))
			w.served(likes.Likes)
			w.pollAfter(time.Second)
		}
		require.Equal(t, []store.Key{post}, <-shared)
	})
}
