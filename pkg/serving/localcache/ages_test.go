package localcache_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
)

func TestCounts_FromTheSharedCacheHaveItsAge(t *testing.T) {
	onWatched(t, func(t *testing.T, w *watched) {
		servedWhileWritesArePending := func() bool {
			<-time.After(2 * time.Second)
			w.PollItems(t.Context(), w, w.generation, func(likes.Item) (announced, shared localcache.Age) {
				return localcache.Age{AsOf: time.Now().UnixMicro(), Trusted: true}, localcache.Age{}
			})
			return len(w.served(likes.Likes)) == 1
		}
		w.Offer(post, seven, time.Now())
		require.False(t, servedWhileWritesArePending())
		w.Truth(post, seven, time.Now())
		require.True(t, servedWhileWritesArePending())
		w.Offer(post, seven, time.Now())
		require.True(t, servedWhileWritesArePending(), "the shared cache only confirmed it")
	})
}

func TestCounts_KeepTheirLastAgeAfterAGap(t *testing.T) {
	onWatched(t, func(t *testing.T, w *watched) {
		w.Truth(post, seven, time.Now())
		w.pollAfter(time.Minute)
		require.False(t, w.Strained(w.generation))
		before, _ := w.Last(post)
		require.WithinDuration(t, time.Now(), time.UnixMicro(before.AsOf), time.Second)
		for range 3 {
			w.gap = true
			w.pollAfter(time.Second)
			after, _ := w.Last(post)
			require.Equal(t, before, after)
			require.True(t, w.Strained(w.generation))
		}
		w.pollAfter(time.Minute)
		require.False(t, w.Strained(w.generation))
	})
}
