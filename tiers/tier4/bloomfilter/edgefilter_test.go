package bloomfilter

import (
	"context"
	"log/slog"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sharding/shard"
	"likectl/testcontainers/suites/storetest"
)

// service is one database with one partition.
type service struct {
	store.Registers
	t        *testing.T
	builder  Builder
	filter   *Filter
	log      *storetest.MemoryLog
	epoch    likes.Epoch
	next     int64
	stored   []store.SlotEdge
	scans    int
	restarts map[likes.Epoch]Restarts
	midScan  func()
}

func (s *service) Filter() *Filter { return s.filter }

func (s *service) Position(context.Context, bool) (likes.Epoch, []int64, error) {
	return s.epoch, slices.Repeat([]int64{s.next}, s.filter.cfg.Layout.Partitions), nil
}

func (s *service) Scan(_ context.Context, cursor []byte, _ int) ([]store.SlotEdge, []byte, error) {
	if cursor == nil {
		s.scans++
		return s.stored[:len(s.stored)/2], []byte{1}, nil
	}
	rest := s.stored[len(s.stored)/2:]
	if s.midScan != nil {
		s.midScan()
	}
	return rest, nil, nil
}

// trusting is a cache that uses the length which a reader expects, as Redis does.
type trusting struct{ *Memory }

func (c trusting) ReadBlocks(ctx context.Context, reads []store.BlockRead) {
	for _, r := range reads {
		for n := 0; n < len(r.At) && r.Length > 0; n++ {
			r.At[n] %= r.Length
		}
	}
	c.Memory.ReadBlocks(ctx, reads)
}

func edges(from, to int) (all []likes.Edge) {
	for n := from; n < to; n++ {
		all = append(all, likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(n%97 + 1)}, User: likes.UserID(n/97 + 1)})
	}
	return all
}

func start(t *testing.T, stored int, minKeys, maxBytes int64) *service {
	s := &service{t: t, log: storetest.NewMemoryLog(1), epoch: 1, restarts: map[likes.Epoch]Restarts{}}
	s.filter = New(0, Config{Layout: shard.Layout{Partitions: 1, Stripes: 1}, Log: s.log, Cache: trusting{new(Memory)}})
	s.builder = Builder{
		Databases: []Database{s}, Slots: func() *shard.Map { return new(shard.Map) }, Registers: s, MinKeys: minKeys, MaxBytes: maxBytes,
		Estimate: func(context.Context) (int64, error) { return 0, nil }, Log: slog.New(slog.DiscardHandler),
	}
	s.commit(edges(0, stored), 0)
	require.Zero(t, s.absent(stored, stored+10), "before it is built")
	s.maintain()
	return s
}

func (s *service) maintain() {
	require.NoError(s.t, s.builder.step(s.t.Context(), holding(0)))
}

func (s *service) commit(es []likes.Edge, records int) {
	for _, e := range es {
		s.stored = append(s.stored, store.SlotEdge{Edge: e})
	}
	s.next += int64(records)
}

// begin logs likes, and adds them through an aggregator's filter; nil: one that cannot reach the cache.
func (s *service) begin(f *Filter, es []likes.Edge) (absent []bool, committed func()) {
	for _, e := range es {
		require.NoError(s.t, logrecord.AppendTo(s.t.Context(), s.log, s.filter.cfg.Layout, []likes.Mutation{{Op: likes.Set, Edge: e, Fixed: 1}}, nil))
	}
	return f.Add(s.t.Context(), s.epoch, []store.Advance{{From: s.next, To: s.next + int64(len(es))}}, es)
}

func (s *service) window(f *Filter, from, to int) []bool {
	absent, committed := s.begin(f, edges(from, to))
	s.commit(edges(from, to), to-from)
	committed()
	return absent
}

func (s *service) absent(from, to int) int {
	return len(slices.DeleteFunc(s.filter.Lookup(s.t.Context(), edges(from, to)), func(a Answer) bool { return !a.Absent(s.epoch, s.next) }))
}

func TestAFullFilterHasTenBitsAKeyAndFewFalsePositives(t *testing.T) {
	const n = 105_000
	s := start(t, n, n, 150<<10)
	require.Zero(t, s.absent(0, n))
	falsePositives := n - s.absent(n, 2*n)
	_, bytes := s.builder.Size(t.Context())
	t.Logf("%.1f bits a key, %.2f %% false positives", float64(8*bytes)/n, 100*float64(falsePositives)/n)
	require.EqualValues(t, 128<<10-2*store.BlockSize, bytes, "Redis would allocate 160 KiB for a larger filter")
	require.LessOrEqual(t, 8*bytes, int64(10*n))
	require.Less(t, falsePositives, n*12/1000)
	s.maintain()
	require.Equal(t, 1, s.scans, "it may not grow")
}

func TestItGrowsWhenItIsFull(t *testing.T) {
	s := start(t, 0, 100, 1<<20)
	for n := 0; n < 1000; n += 50 {
		s.window(s.filter, n, n+50)
		require.Zero(t, s.absent(0, n+50))
		s.maintain()
	}
	keys, bytes := s.builder.Size(t.Context())
	require.InDelta(t, 1000, keys, 20)
	require.GreaterOrEqual(t, 8*bytes, 10*keys)
	require.LessOrEqual(t, s.scans, 5)
}

func TestMissedWindowsComeFromTheLog(t *testing.T) {
	s := start(t, 0, 100_000, 1<<20)
	s.window(nil, 0, 2)
	require.Zero(t, s.absent(0, 10), "it is behind")
	require.Equal(t, []bool{false, true}, s.window(s.filter, 1, 3))
	require.Equal(t, 7, s.absent(0, 10))

	s.window(nil, 3, 5000)
	require.Equal(t, []bool{false, false}, s.window(s.filter, 4999, 5001), "too far behind for one window")
	s.maintain()
	require.Equal(t, 9, s.absent(0, 5010))
	require.Equal(t, 1, s.scans)
}

func TestItIsRebuiltIfTheLogCannotHelp(t *testing.T) {
	for name, fault := range map[string]func(*service){
		"records expired": func(s *service) { s.window(nil, 0, 2); require.NoError(t, s.log.Expire(t.Context(), 0, 2)) },
		"slots arrived":   func(s *service) { s.commit(edges(0, 2), 0); s.epoch++ },
		"records expired before a restart": func(s *service) {
			s.window(nil, 0, 2)
			require.NoError(t, s.log.Expire(t.Context(), 0, 2))
			s.restart()
		},
		"slots arrived between restarts": func(s *service) {
			s.restart()
			s.commit(edges(0, 2), 0)
			s.epoch++
			s.restart()
		},
		"the database and the log were restored": func(s *service) {
			s.window(s.filter, 20, 22)
			s.window(s.filter, 22, 24)
			s.next = 0
			s.log.Lose(0, 0)
			s.restart()
			s.window(s.filter, 0, 2)
		},
		"cache wiped": func(s *service) { s.window(s.filter, 0, 2); s.filter.cfg.Cache = new(Memory) },
	} {
		s := start(t, 0, 1000, 1<<20)
		fault(s)
		require.Zero(t, s.absent(0, 10), name)
		require.Equal(t, []bool{false, false}, s.window(s.filter, 1, 3), name)
		s.maintain()
		require.Equal(t, 7, s.absent(0, 10), name)
	}
}

func TestCountingDoesNotRelyOnAnUncommittedWindow(t *testing.T) {
	s := start(t, 0, 1000, 1<<20)
	s.begin(s.filter, edges(0, 1))
	s.log.Lose(0, 0)
	s.window(nil, 1, 2) // at the same offset
	require.Equal(t, []bool{false, true}, s.window(s.filter, 1, 3))
}
