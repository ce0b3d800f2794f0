package localcache_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
)

func changeTo(version, n int64) localcache.Change {
	return localcache.Change{Key: post, Value: store.CacheValue{Epoch: seven.Epoch, Version: version, N: n}, Read: time.Now()}
}

// announce lets a poll find the changes, after which the TTL passes.
func (w *watched) announce(changes ...localcache.Change) {
	w.changed = localcache.Announcement(changes)
	w.pollAfter(0)
	w.pollAfter(2 * time.Second)
}

func TestCounts_FollowAnnouncedValues(t *testing.T) {
	const invalid = -1
	alone := localcache.Change{Key: post}
	for name, c := range map[string]struct {
		want int64
		then func(*watched)
	}{
		"a higher version":        {8, func(w *watched) { w.announce(changeTo(10, 8)) }},
		"the newest of several":   {9, func(w *watched) { w.announce(changeTo(10, 8), changeTo(12, 9), changeTo(11, 7)) }},
		"large numbers":           {math.MaxInt64, func(w *watched) { w.announce(changeTo(math.MaxInt64, math.MaxInt64)) }},
		"version 11, and then 10": {9, func(w *watched) { w.announce(changeTo(11, 9)); w.announce(changeTo(10, 8)) }},
		"the same value":          {7, func(w *watched) { w.announce(changeTo(9, 7)) }},
		"an own write during a poll": {9, func(w *watched) {
			began := time.Now()
			w.announce(changeTo(10, 8))
			w.Truth(post, localcache.Count{CacheValue: changeTo(11, 9).Value}, began)
		}},
		"the same version with another count": {invalid, func(w *watched) { w.announce(changeTo(9, 8)) }},
		"a key alone beside a value":          {invalid, func(w *watched) { w.announce(changeTo(10, 8), alone, changeTo(11, 9)) }},
		"a value after a key alone":           {invalid, func(w *watched) { w.announce(alone); w.announce(changeTo(11, 9)) }},
		"another epoch": {invalid, func(w *watched) {
			later := changeTo(10, 8)
			later.Value.Epoch++
			w.announce(later)
		}},
		"a value during the first read": {invalid, func(w *watched) {
			w.Drop(post)
			w.pollAfter(time.Minute)
			began := time.Now()
			w.announce(changeTo(10, 8))
			w.Truth(post, seven, began)
		}},
		"a value from before a deletion": {invalid, func(w *watched) {
			late := changeTo(10, 8)
			w.announce(alone)
			w.Truth(post, localcache.Count{CacheValue: changeTo(0, 0).Value}, time.Now())
			w.announce(late)
		}},
		"a value from before a gap": {invalid, func(w *watched) {
			late := changeTo(10, 8)
			w.gap = true
			w.announce()
			w.Truth(post, localcache.Count{CacheValue: changeTo(0, 0).Value}, time.Now())
			w.announce(late)
		}},
		"values up to the maximum age": {invalid, func(w *watched) {
			for n := range int64(journal.MaxAge / (2 * time.Second)) {
				w.announce(changeTo(10+n, n))
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			onWatched(t, func(t *testing.T, w *watched) {
				w.UseValues(time.Now)
				w.Truth(post, seven, time.Now())
				w.pollAfter(time.Minute)
				c.then(w)
				if served := w.served(likes.Likes); c.want == invalid {
					require.Empty(t, served)
				} else {
					require.Len(t, served, 1)
					require.Equal(t, c.want, served[0].N)
				}
			})
		})
	}
}

func TestAnEarlierReleaseFindsTheKeyOfAValue(t *testing.T) {
	keys := localcache.Announcement([]localcache.Change{changeTo(10, 8)})
	require.Equal(t, post, keys[0])
	for _, k := range keys[1:] {
		require.Zero(t, k.Counter, "no count has this counter")
	}
}
