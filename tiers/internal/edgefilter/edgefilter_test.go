package edgefilter_test

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/bubbletest"
	"likectl/pkg/event"
	"likectl/pkg/likes"
	"likectl/pkg/shard"
	"likectl/pkg/store"
	"likectl/pkg/store/storetest"
	"likectl/tiers/internal/edgefilter"
)

var layout = shard.Layout{Partitions: 4, Stripes: 2}

// source is a log, and registers that have all of it up to offsets.
type source struct {
	store.Registers
	store.Log

	mu      sync.Mutex
	stored  []store.SlotEdge
	offsets []int64
	cut     bool // readers get nothing
}

func (s *source) Flush(context.Context) ([]int64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.offsets), nil
}

func (s *source) EstimateEdges(context.Context, likes.Counter) (int64, error) { return 0, nil }

func (s *source) Scan(_ context.Context, cursor []byte, _ int) ([]store.SlotEdge, []byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if half := len(s.stored) / 2; cursor == nil {
		return s.stored[:half], []byte{1}, nil
	}
	return s.stored[len(s.stored)/2:], nil, nil
}

func (s *source) Read(ctx context.Context, partition int, from int64) (store.LogReader, error) {
	r, err := s.Log.Read(ctx, partition, from)
	return reader{r, s}, err
}

type reader struct {
	store.LogReader
	s *source
}

func (r reader) Next(ctx context.Context) ([]store.Record, int64, error) {
	rs, end, err := r.LogReader.Next(ctx)
	r.s.mu.Lock()
	defer r.s.mu.Unlock()
	if r.s.cut {
		return nil, 0, likes.Errorf(likes.ErrUnavailable, "cut off")
	}
	return rs, end, err
}

func (s *source) setCut(cut bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cut = cut
}

func edge(n int) likes.Edge {
	return likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(n%97 + 1)}, User: likes.UserID(n + 1)}
}

// like appends a like, and returns the offset after it.
func (s *source) like(t *testing.T, e likes.Edge) int64 {
	require.NoError(t, event.AppendTo(t.Context(), s.Log, layout, []likes.Mutation{{Op: likes.Set, Edge: e, Fixed: 1}}, nil))
	ends, err := s.Bounds(t.Context())
	require.NoError(t, err)
	return ends[layout.Partition(e)].End
}

// run runs a filter over so many stored edges until the test ends.
func run(t *testing.T, stored int, cfg edgefilter.Config) (*edgefilter.Filter, *source) {
	s := &source{Log: storetest.NewMemoryLog(layout.Partitions), offsets: make([]int64, layout.Partitions)}
	for n := range stored {
		s.stored = append(s.stored, store.SlotEdge{Edge: edge(n)})
	}
	cfg.Layout = layout
	f := edgefilter.New(cfg)
	require.False(t, f.Absent(edge(stored), 0), "before it is built")
	require.False(t, f.AbsentLately(edge(stored)), "before it is built")
	var running sync.WaitGroup
	running.Go(func() {
		f.Run(t.Context(), edgefilter.Source{Log: s, Registers: s, Ledger: s}, slog.New(slog.DiscardHandler))
	})
	t.Cleanup(running.Wait)
	time.Sleep(time.Second)
	return f, s
}

var everybody = shard.UserRanges{Last: 999}

func TestAFullFilterHasTenBitsAKeyAndFewFalsePositives(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		const n = 100_000
		f, _ := run(t, n, edgefilter.Config{Users: everybody, MinKeys: n, MaxBytes: n * 10 / 8})
		falsePositives := 0
		for i := range n {
			require.False(t, f.Absent(edge(i), 0))
			if !f.Absent(edge(n+i), 0) {
				falsePositives++
			}
		}
		_, bytes := f.Size()
		t.Logf("%.1f bits a key, %.2f %% false positives", float64(8*bytes)/n, 100*float64(falsePositives)/n)
		require.EqualValues(t, 10*n, 8*bytes)
		require.Less(t, falsePositives, n*12/1000)
	})
}

func TestItGrowsWhenItIsFull(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		f, s := run(t, 0, edgefilter.Config{Users: everybody, MinKeys: 100, MaxBytes: 1 << 20})
		for n := range 1000 {
			s.like(t, edge(n))
		}
		time.Sleep(5 * time.Second)
		keys, bytes := f.Size()
		require.InDelta(t, 1000, keys, 20)
		require.GreaterOrEqual(t, 8*bytes, 10*keys)
		for n := range 1000 {
			require.False(t, f.AbsentLately(edge(n)))
		}
	})
}

func TestItsNoHoldsOnlyAsFarAsItHasRead(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		f, s := run(t, 0, edgefilter.Config{Users: everybody, MinKeys: 1000, MaxBytes: 1 << 20})
		e := edge(1)
		require.True(t, f.AbsentLately(e))
		s.setCut(true)
		next := s.like(t, e)
		synctest.Wait()
		require.True(t, f.Absent(e, next-1))
		require.False(t, f.Absent(e, next), "it has not read that far")
		time.Sleep(time.Second)
		require.False(t, f.AbsentLately(e), "it has been behind for a second")

		s.setCut(false)
		time.Sleep(2 * time.Second)
		require.False(t, f.Absent(e, 0), "it has read the like")
		other := e
		other.Counter = likes.Saves
		require.True(t, f.Absent(other, next))
		require.True(t, f.AbsentLately(other))
	})
}

func TestOtherUsersAreNeverAbsent(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		f, _ := run(t, 0, edgefilter.Config{Users: shard.UserRanges{First: 10, Last: 19}, MinKeys: 1000, MaxBytes: 1 << 20})
		for n := range 2000 {
			require.Equal(t, edge(n).User%1000/10 == 1, f.Absent(edge(n), 0))
		}
	})
}
