package coalesce_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/batch/coalesce"
	"likectl/pkg/likes"
	"likectl/testcontainers/support/bubbletest"
)

// store returns ten times each key, once the test releases it; calls wait for one read, and share 4 keys.
type store struct {
	*coalesce.Reader[int, int]
	mu    sync.Mutex // for a read that a timer starts
	reads [][]int
	ends  chan error
}

func newStore() *store {
	s := &store{ends: make(chan error)}
	s.Reader = coalesce.New(1, 4, func(ctx context.Context, keys, out []int) error {
		s.mu.Lock()
		s.reads = append(s.reads, slices.Clone(keys))
		s.mu.Unlock()

		for i, k := range keys {
			if k < 0 {
				panic("no such key")
			}
			out[i] = 10 * k
		}
		select {
		case err := <-s.ends:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	return s
}

func (s *store) started() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.reads)
}

type answer struct {
	values []int
	err    error
}

// ask returns once the call waits.
func (s *store) ask(ctx context.Context, keys ...int) *answer {
	a := &answer{values: make([]int, len(keys))}
	go func() { a.err = s.Read(ctx, keys, a.values) }()
	synctest.Wait()
	return a
}

// end ends the read under way.
func (s *store) end(err error) {
	s.ends <- err
	synctest.Wait()
}

func TestCallsThatWaitShareARead(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s, ctx := newStore(), t.Context()
		got := []*answer{s.ask(ctx, 1), s.ask(ctx, 2, 1), s.ask(ctx, 1, 3), s.ask(ctx, 4, 5)}
		require.Equal(t, [][]int{{1}, {2, 1, 3}}, s.reads, "one that is full does not wait")
		for range 3 {
			s.end(nil)
		}
		require.Equal(t, [][]int{{1}, {2, 1, 3}, {4, 5}}, s.reads)
		require.Equal(t, []*answer{{values: []int{10}}, {values: []int{20, 10}}, {values: []int{10, 30}}, {values: []int{40, 50}}}, got)
	})
}

func TestNobodyJoinsAReadThatHasBegun(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s, ctx := newStore(), t.Context()
		s.ask(ctx, 1)
		early := s.ask(ctx, 1)
		s.end(nil)
		late := s.ask(ctx, 1)
		s.end(likes.ErrUnavailable)
		require.ErrorIs(t, early.err, likes.ErrUnavailable)
		require.NoError(t, late.err)
		s.end(nil)
		require.Equal(t, &answer{values: []int{10}}, late)
	})
}

func TestAReadIsDroppedWithItsLastCaller(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s := newStore()
		hasty, leave := context.WithCancel(t.Context())
		s.ask(t.Context(), 1)
		first, patient := s.ask(hasty, 2, 3), s.ask(t.Context(), 4, 5)
		s.ask(hasty, 6)
		leave()
		synctest.Wait()
		later := s.ask(t.Context(), 7)
		for range 3 {
			s.end(nil)
		}
		require.ErrorIs(t, first.err, likes.ErrUnavailable)
		require.Equal(t, &answer{values: []int{40, 50}}, patient)
		require.Equal(t, &answer{values: []int{70}}, later)
		require.Equal(t, [][]int{{1}, {2, 3, 4, 5}, {7}}, s.reads)
	})
}

func TestAPanicFailsItsCallersAlone(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s, ctx := newStore(), t.Context()
		s.ask(ctx, 1)
		broken := s.ask(ctx, -1)
		s.end(nil)
		require.ErrorContains(t, broken.err, "no such key")
		next := s.ask(ctx, 2)
		s.end(nil)
		require.Equal(t, &answer{values: []int{20}}, next)
	})
}

func TestAReadThatHangsStopsNoOther(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		r := coalesce.New(1, 4, func(ctx context.Context, keys, _ []int) error {
			if keys[0] == 1 {
				<-ctx.Done()
			}
			return nil
		})
		(&store{Reader: r}).ask(t.Context(), 1)
		ctx, cancel := context.WithTimeout(t.Context(), 60*time.Millisecond)
		defer cancel()
		require.NoError(t, r.Read(ctx, []int{2}, make([]int, 1)))
	})
}

func TestOnlyABusyReaderIsPaced(t *testing.T) {
	const interval, calls = 10 * time.Millisecond, 1000
	for name, c := range map[string]struct {
		gap, longest   time.Duration
		maxKeys, reads int
	}{
		"idle":         {interval, 0, calls, calls},
		"busy":         {interval / 10, interval, calls, calls/10 + 16},
		"full batches": {interval / 10, interval, 5, calls/5 + 16},
	} {
		bubbletest.Run(t, func(t *testing.T) {
			var reads atomic.Int64
			r := coalesce.New(1, c.maxKeys, func(_ context.Context, keys, out []int) error {
				reads.Add(1)
				copy(out, keys)
				return nil
			}).Pace(interval)
			var all sync.WaitGroup
			got, waits, errs := make([]int, calls), make([]time.Duration, calls), make([]error, calls)
			for i := range calls {
				all.Go(func() {
					began := time.Now()
					errs[i] = r.Read(t.Context(), []int{i}, got[i:])
					waits[i] = time.Since(began)
				})
				time.Sleep(c.gap)
			}
			all.Wait()
			for i := range calls {
				require.NoError(t, errs[i])
				require.Equal(t, i, got[i])
			}
			require.LessOrEqual(t, slices.Max(waits), c.longest, name)
			require.InDelta(t, c.reads, reads.Load(), 4, name)
		})
	}
}

func TestOnlyASmallBatchOverlapsASlowRead(t *testing.T) {
	for callers, reads := range map[int]int{7: 2, 8: 1} {
		bubbletest.Run(t, func(t *testing.T) {
			s := newStore()
			s.Overlap(coalesce.NewSpares(1))
			s.ask(t.Context(), 1)
			for range callers {
				s.ask(t.Context(), 2)
			}
			require.Equal(t, 1, s.started(), "a quick read is waited for")

			time.Sleep(time.Millisecond)
			synctest.Wait()
			require.Equal(t, reads, s.started(), "%d callers", callers)
		})
	}
}

func TestReadersShareTheirSpares(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		spares := coalesce.NewSpares(1)
		first, second := newStore(), newStore()
		for _, s := range []*store{first, second} {
			s.Overlap(spares)
			s.ask(t.Context(), 1)
			s.ask(t.Context(), 2)
			time.Sleep(time.Millisecond)
			synctest.Wait()
		}
		require.Len(t, first.reads, 2)
		require.Len(t, second.reads, 1)

		first.end(nil)
		first.end(nil)
		require.Len(t, second.reads, 2, "the spare is free again")
	})
}
