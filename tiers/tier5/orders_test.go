package tier5_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka/mirror"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/store/sqlstore"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/configtest"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers"
	"likectl/tiers/tier5"
)

// These tests run three whole regions in one process, and play the mirror themselves, so that they
// decide which record arrives when, and how often.

type memoryLog struct{ *storetest.MemoryLog }

func (memoryLog) Ping(context.Context) error { return nil }
func (memoryLog) Found() bool                { return true }

// skewed is a database whose clock is wrong.
type skewed struct {
	*sqlite.Store
	by time.Duration
}

func (s skewed) Now(ctx context.Context) (time.Time, error) {
	now, err := s.Store.Now(ctx)
	return now.Add(s.by), err
}

type world struct {
	*testing.T
	cfg     config.Config
	regions []*instance
	logs    []memoryLog
}

// newWorld starts regions whose clocks are each ahead of the one before by skew.
func newWorld(t *testing.T, skew time.Duration) *world {
	w, ctx := &world{T: t, cfg: config.Default()}, context.WithoutCancel(t.Context())
	w.cfg.Tier, w.cfg.Embedded, w.cfg.Data, w.cfg.Kafka.Partitions, w.cfg.Kafka.Stripes = 5, true, t.TempDir(), 4, 2
	w.cfg.Write.Timeout, w.cfg.Near.Fresh, w.cfg.Aggregate.Life, w.cfg.Filter.MinKeys = time.Minute, 50*time.Millisecond, 5*time.Second, 100_000
	w.cfg.Redis.Timeout, w.cfg.Kafka.Timeout = 30*time.Second, 30*time.Second
	for _, name := range names {
		w.cfg.Regions = append(w.cfg.Regions, config.Region{Name: name})
	}
	for i, r := range w.cfg.Regions {
		n, log := newInstance(t), memoryLog{storetest.NewMemoryLog(w.cfg.Kafka.Partitions)}
		db, err := sqlite.OpenCached(ctx, filepath.Join(t.TempDir(), "likes.db"))
		n.keep(t, db.Close, err)
		require.NoError(t, tier5.SetMember(ctx, db, r.Name))
		c := configtest.Redis(containers.SharedRedis(t).Addr())
		c.Prefix, c.Timeout = tiertest.NameOf(t)+r.Name+":", time.Minute
		cache, err := redis.Open(ctx, c)
		n.keep(t, cache.Close, err)
		n.stores = tiers.Stores{
			Engine: tiers.SQLite, All: skewed{db, time.Duration(i) * skew}, Databases: []sqlstore.Database{db}, Cache: cache,
			Registers: db.EdgeRegisters(), RegistersFound: true, Log: log, Ends: log.Bounds, Dead: memoryLog{storetest.NewMemoryLog(w.cfg.Kafka.Partitions)},
		}
		n.serve(t, w.cfg.In(r))
		w.regions, w.logs = append(w.regions, n), append(w.logs, log)
	}
	return w
}

func (w *world) apply(region int, ms ...likes.Mutation) []likes.Result {
	w.Helper()
	out, err := apply(w.Context(), w.regions[region].Service, ms...)
	require.NoError(w, err)
	return out
}

// mirror copies the records chosen by pick to all other regions, even as duplicates, and waits until they are counted.
func (w *world) mirror(pick func([]store.Record) []store.Record) {
	w.Helper()
	for from, source := range w.logs {
		for p := range source.Partitions() {
			copies := mirror.Copies(names[from], source.Records(p))
			for to, target := range w.logs {
				if parts := []store.Part{{Partition: p, Records: pick(slices.Clone(copies))}}; to != from && len(parts[0].Records) > 0 {
					target.Append(w.Context(), parts)
					require.NoError(w, parts[0].Err)
				}
			}
		}
	}
	require.NoError(w, settle(w.Context(), w.regions...))
}

func all(rs []store.Record) []store.Record { return rs }

// state is what a region says of user 1's likes, and of the counts.
type state struct {
	Liked []bool
	N     []int64
}

func (w *world) read(region int, items []likes.Item, seen ...likes.Version) (s state) {
	w.Helper()
	service := w.regions[region].Service
	for some := range slices.Chunk(items, likes.MaxRead) {
		require.NoError(w, fleet.Until(w.Context(), patience, func() error {
			has, counts := service.Has(w.Context(), likes.Likes, 1, some, seen), service.Counts(w.Context(), likes.Likes, some, seen)
			for i := range some {
				if has[i].Err != nil || counts[i].Err != nil {
					return fmt.Errorf("%v: %v, %v", some[i], has[i].Err, counts[i].Err) //nolint:errorlint // one may be nil
				}
			}
			for i := range some {
				s.Liked, s.N = append(s.Liked, has[i].Liked), append(s.N, counts[i].N)
			}
			return nil
		}))
	}
	return s
}

func (w *world) everywhere(item int, liked bool, n int64) {
	w.Helper()
	for region := range w.regions {
		require.Equal(w, state{[]bool{liked}, []int64{n}}, w.read(region, []likes.Item{post(item)}), names[region])
	}
}

// newest returns, for each item, the operation with the greatest clock that any region has taken.
func (w *world) newest() map[likes.Item]likes.Mutation {
	newest := map[likes.Item]likes.Mutation{}
	for region, log := range w.logs {
		for p := range log.Partitions() {
			for _, r := range mirror.Copies("", log.Records(p)) {
				e, err := logrecord.Parse(r.Value)
				require.NoError(w, err)
				require.EqualValues(w, region, e.Region)
				require.EqualValues(w, region, e.Fixed.Instance()/store.InstanceIDs, "a clock carries its region")
				if e.Fixed > newest[e.Edge.Item].Fixed {
					newest[e.Edge.Item] = e.Mutation
				}
			}
		}
	}
	return newest
}

// TestOrders has one user like and unlike each of many items in an order of its own, from
// regions whose clocks are 10 s apart, while records arrive late, twice and out of order. For every
// second item the user carries the version token.
func TestOrders(t *testing.T) {
	const steps = 3
	orders, seed := longtest.Pick(1000, 10_000), longtest.Seed()
	w, rng := newWorld(t, 10*time.Second), rand.New(rand.NewPCG(seed, 5))
	items, last, tokens := make([]likes.Item, orders), make([]likes.Op, orders), make([]likes.Clock, orders)
	share := func(p float64) func([]store.Record) []store.Record {
		return func(rs []store.Record) []store.Record {
			rng.Shuffle(len(rs), func(i, j int) { rs[i], rs[j] = rs[j], rs[i] })
			return rs[:int(p*float64(len(rs)))]
		}
	}
	for step := range steps {
		batches := make([][]likes.Mutation, len(names))
		for i := range orders {
			items[i], last[i] = post(i+1), []likes.Op{likes.Set, likes.Clear}[rng.IntN(2)]
			m, region := op(last[i], 1, i+1), rng.IntN(len(names))
			if i%2 == 0 {
				m.After = tokens[i]
			}
			batches[region] = append(batches[region], m)
		}
		for region, ms := range batches {
			for some := range slices.Chunk(ms, 250) {
				for _, r := range w.apply(region, some...) {
					tokens[r.Version.Edge.Item.ID-1] = r.Version.Clock
				}
			}
		}
		if step < steps-1 {
			w.mirror(share(0.3))
		}
	}
	w.mirror(share(1))

	want, newest, overtaken := state{make([]bool, orders), make([]int64, orders)}, w.newest(), 0
	for i, item := range items {
		if want.Liked[i] = newest[item].Op == likes.Set; want.Liked[i] {
			want.N[i] = 1
		}
		if newest[item].Op != last[i] {
			require.Equal(t, 1, i%2, "with the token the user's last operation wins; item %v, LIKECTL_SEED=%d", item, seed)
			overtaken++
		}
	}
	t.Logf("without the token, an earlier operation from a region with a faster clock won in %d of %d orders", overtaken, orders/2)
	for region, name := range names {
		got := w.read(region, items)
		for i, item := range items {
			require.True(t, got.Liked[i] == want.Liked[i] && got.N[i] == want.N[i],
				"%s has liked=%v and count %d for %v; the greatest clock is that of %+v; LIKECTL_SEED=%d", name, got.Liked[i], got.N[i], item, newest[item], seed)
		}
	}
}

func TestConflicts(t *testing.T) {
	w := newWorld(t, 0)
	t.Run("of equal clocks the unlike wins", func(t *testing.T) {
		tiertest.Case(t, 81)
		w.T = t
		frozen := likes.ClockAt(time.Now().Add(-time.Hour), 0)
		for item, regions := range [][2]int{{0, 0}, {0, 1}, {1, 0}} {
			for flip, ops := range [][2]likes.Op{{likes.Set, likes.Clear}, {likes.Clear, likes.Set}} {
				for i, o := range ops {
					m := op(o, 1, 10+2*item+flip)
					m.Fixed = frozen
					w.apply(regions[i], m)
				}
			}
		}
		w.mirror(all)
		for item := 10; item < 16; item++ {
			w.everywhere(item, false, 0)
		}
		w.apply(2, op(likes.Set, 1, 10))
		w.mirror(all)
		w.everywhere(10, true, 1)
	})
	t.Run("likes of different users add up after a cut", func(t *testing.T) {
		tiertest.Case(t, 84)
		w.T = t
		for region := range names {
			w.apply(region, op(likes.Set, 1+region, 20), op(likes.Set, 11+region, 20))
		}
		require.NoError(t, settle(t.Context(), w.regions...))
		require.Equal(t, []int64{2}, w.read(1, []likes.Item{post(20)}).N, "a region that is cut off counts its own")
		d, err := tier5.Diverge(t.Context(), w.regions[0].stores.Region(w.cfg), w.regions[1].stores.Region(w.cfg), 100, 0)
		require.NoError(t, err)
		require.Zero(t, d.Diverged, "equal counts")
		for range 2 {
			w.mirror(all)
			w.everywhere(20, true, 6)
		}
	})
	t.Run("one user's like in two regions counts once", func(t *testing.T) {
		tiertest.Case(t, 85)
		w.T = t
		w.apply(0, op(likes.Set, 1, 30))
		w.apply(1, op(likes.Set, 1, 30))
		w.mirror(all)
		w.everywhere(30, true, 1)
	})
	t.Run("a token's offset means nothing in another region", func(t *testing.T) {
		w.T = t
		var others []likes.Mutation // they take every partition of region 1 past the token's offset
		for user := range 900 {
			others = append(others, op(likes.Set, 2+user, 100+user%50))
		}
		w.apply(1, others...)
		view := likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: post(40)}, Event: likes.NewEventID(time.Now())}
		taken := w.apply(0, op(likes.Set, 1, 40), view)
		require.NoError(t, settle(t.Context(), w.regions...))
		require.Equal(t, state{[]bool{false}, []int64{0}}, w.read(1, []likes.Item{post(40)}))
		require.Equal(t, state{[]bool{true}, []int64{1}}, w.read(1, []likes.Item{post(40)}, taken[0].Version))
		require.NotEqual(t, lastBytes(taken[0].Version.Mark), lastBytes(w.apply(1, op(likes.Set, 2, 41))[0].Version.Mark), "tokens name their log")

		d, err := tier5.Diverge(t.Context(), w.regions[0].stores.Region(w.cfg), w.regions[2].stores.Region(w.cfg), 100, 0)
		require.NoError(t, err)
		require.Equal(t, tier5.Divergence{Compared: d.Compared, Diverged: 1, Likes: 1}, d)
		w.mirror(all)
		w.mirror(all)
		w.views(40, 1)
	})
	t.Run("a view that is older than the memory of events is not counted again", func(t *testing.T) {
		w.T = t
		w.apply(0, likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: post(50)}, Event: likes.NewEventID(time.Now())}, op(likes.Set, 1, 50))
		w.mirror(func(rs []store.Record) []store.Record {
			for i := range rs {
				rs[i].Time = rs[i].Time.Add(-w.cfg.Events.Retention - time.Minute)
			}
			return rs
		})
		w.everywhere(50, true, 1)
		counts, err := w.regions[1].stores.Region(w.cfg).Counts(t.Context(), []store.Key{{Counter: likes.Views, Item: post(50)}})
		require.NoError(t, err)
		require.Zero(t, counts[0].N)
	})
}

func lastBytes(m likes.Mark) likes.Mark { return m[len(m)-4:] }

func (w *world) views(item int, want int64) {
	w.Helper()
	for region, n := range w.regions {
		counts, err := n.stores.Region(w.cfg).Counts(w.Context(), []store.Key{{Counter: likes.Views, Item: post(item)}})
		require.NoError(w, err)
		require.Equal(w, want, counts[0].N, names[region])
	}
}
