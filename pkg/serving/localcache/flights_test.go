package localcache_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/testcontainers/support/bubbletest"
)

type answers = []localcache.Answer[int]

func TestDo_ManyCallersOfOneColdKeyFetchOnce(t *testing.T) {
	t.Parallel()
	bubbletest.Run(t, func(t *testing.T) {
		f, fetches := localcache.NewFlights[int, int](time.Second), 0
		var wg sync.WaitGroup
		for range 2000 {
			wg.Go(func() {
				out := make(answers, 1)
				f.Do(t.Context(), []int{7}, out, func(keys []int, out answers) {
					fetches++
					<-time.After(100 * time.Millisecond)
					out[0].Value = keys[0] * 10
				})
				require.Equal(t, answers{{Value: 70}}, out)
			})
		}
		wg.Wait()
		require.Equal(t, 1, fetches)
	})
}

func TestDo_ABatchFetchesWhatNobodyIsFetching(t *testing.T) {
	t.Parallel()
	bubbletest.Run(t, func(t *testing.T) {
		f := localcache.NewFlights[int, int](time.Second)
		fetched := map[int]int{}
		fetch := func(keys []int, out answers) {
			for i, k := range keys {
				fetched[k]++
				out[i].Value = k
			}
			<-time.After(time.Millisecond)
		}
		var wg sync.WaitGroup
		for _, keys := range [][]int{{1, 2, 3}, {2, 3, 4, 4}, {5, 1, 4}} {
			wg.Go(func() {
				out := make(answers, len(keys))
				f.Do(t.Context(), keys, out, fetch)
				for i, k := range keys {
					require.Equal(t, localcache.Answer[int]{Value: k}, out[i])
				}
			})
			synctest.Wait()
		}
		wg.Wait()
		require.Equal(t, map[int]int{1: 1, 2: 1, 3: 1, 4: 1, 5: 1}, fetched)
	})
}

func TestDo_AFlightIsBoardedWhileItsAnswerWouldBeFresh(t *testing.T) {
	t.Parallel()
	bubbletest.Run(t, func(t *testing.T) {
		f, fetches := localcache.NewFlights[int, int](time.Second), 0
		var wg sync.WaitGroup
		call := func() {
			wg.Go(func() {
				f.Do(t.Context(), []int{1}, make(answers, 1), func([]int, answers) {
					fetches++
					<-time.After(3 * time.Second)
				})
			})
			synctest.Wait()
		}
		call()
		<-time.After(999 * time.Millisecond)
		call()
		require.Equal(t, 1, fetches)
		<-time.After(time.Millisecond)
		call()
		require.Equal(t, 2, fetches, "what the first one brings was read a second ago")
		<-time.After(2500 * time.Millisecond) // the first one has landed, and the second is still under way
		call()
		require.Equal(t, 3, fetches)
		wg.Wait()
	})
}

func TestDo_TheCallersContextEndsTheWaitAndNotTheFlight(t *testing.T) {
	t.Parallel()
	bubbletest.Run(t, func(t *testing.T) {
		f := localcache.NewFlights[int, int](time.Hour)
		var wg sync.WaitGroup
		wg.Go(func() {
			out := make(answers, 1)
			f.Do(t.Context(), []int{1}, out, func(_ []int, out answers) { <-time.After(time.Minute); out[0].Value = 1 })
			require.Equal(t, answers{{Value: 1}}, out)
		})
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		out := make(answers, 2)
		f.Do(ctx, []int{1, 2}, out, func(_ []int, out answers) { out[0].Value = 2 })
		require.ErrorIs(t, out[0].Err, likes.ErrUnavailable)
		require.ErrorIs(t, out[0].Err, context.DeadlineExceeded)
		require.Equal(t, localcache.Answer[int]{Value: 2}, out[1], "its own key is answered all the same")
		wg.Wait()
	})
}

func TestDo_ErrorsAndPanicsReachWhoWaitsAndAreForgotten(t *testing.T) {
	t.Parallel()
	bubbletest.Run(t, func(t *testing.T) {
		f, broken := localcache.NewFlights[int, int](time.Hour), errors.New("broken")
		for _, fetch := range []func([]int, answers){
			func(_ []int, out answers) { <-time.After(1); out[0].Err = broken },
			func([]int, answers) { <-time.After(1); panic(broken) },
		} {
			var failed atomic.Int32
			var wg sync.WaitGroup
			for range 3 {
				wg.Go(func() {
					defer func() {
						if recover() != nil {
							failed.Add(1)
						}
					}()
					out := make(answers, 1)
					if f.Do(t.Context(), []int{1}, out, fetch); out[0].Err != nil {
						failed.Add(1)
					}
				})
			}
			wg.Wait()
			require.EqualValues(t, 3, failed.Load())
			out := make(answers, 1)
			f.Do(t.Context(), []int{1}, out, func(_ []int, out answers) { out[0].Value = 1 })
			require.Equal(t, answers{{Value: 1}}, out)
		}
	})
}
