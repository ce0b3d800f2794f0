package reconcile_test

import (
	"context"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/logtest"
)

// metered is a store and a cache that count their work. Its counters are right.
type metered struct {
	store.Auditor
	stored map[store.Key]int64
	perRow time.Duration
	log    logtest.Buffer

	mu                  sync.Mutex
	turn                time.Time
	rows                int64
	busy, longest       time.Duration
	timeouts            int
	recounted, compared map[store.Key]int
}

func (m *metered) LockRound(_ context.Context, _ string, every time.Duration) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.turn) < every {
		return false, nil
	}
	m.turn = time.Now()
	return true, nil
}

func (m *metered) Sample(context.Context, int) ([]store.Key, error) {
	return slices.Collect(maps.Keys(m.stored)), nil
}

func (m *metered) Counts(_ context.Context, c likes.Counter, items []likes.Item, out []store.CountRow) error {
	for i, item := range items {
		out[i].N = m.stored[store.Key{Counter: c, Item: item}]
	}
	return nil
}

func (m *metered) AuditItem(ctx context.Context, keys []store.Key) (store.Audit, error) {
	var needs time.Duration
	for _, k := range keys {
		needs += time.Duration(m.stored[k]) * m.perRow
	}
	began := time.Now()
	err := retry.Sleep(ctx, needs)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.busy += time.Since(began)
	m.longest = max(m.longest, time.Since(began))
	if err != nil {
		m.timeouts++
		return store.Audit{}, err
	}
	for _, k := range keys {
		m.rows += m.stored[k]
		m.recounted[k]++
	}
	return store.Audit{Checked: len(keys)}, nil
}

func (m *metered) Compare(_ context.Context, keys []store.Key, _ bool) (reconcile.Cached, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, k := range keys {
		m.compared[k]++
	}
	return reconcile.Cached{}, nil
}

// scheduled runs instances with the default schedule in virtual time. They all keep writing item 1.
func scheduled(t *testing.T, instances int, span time.Duration, stored map[store.Key]int64) *metered {
	m := &metered{stored: stored}
	m.schedule(t, instances, span)
	return m
}

func (m *metered) schedule(t *testing.T, instances int, span time.Duration) {
	m.recounted = map[store.Key]int{}
	m.compared = map[store.Key]int{}
	c := reconcile.ScheduleConfig{Sample: 10_000, Every: 5 * time.Minute, BigEvery: 30 * time.Second, PerSecond: 2000}
	bubbletest.Run(t, func(t *testing.T) {
		var all []*reconcile.Recent
		for range instances {
			r := recent(t, c.Sample, 100_000)
			s, err := reconcile.StartSchedule(c, reconcile.Deps{Auditor: m, Sampler: m, Locks: m, Cache: m, Recent: r, Log: slog.New(slog.NewTextHandler(&m.log, nil))})
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, s.Close(context.Background())) })
			all = append(all, r)
		}
		<-time.After(c.BigEvery / 2)
		for range span / c.BigEvery {
			for _, r := range all {
				r.Wrote(0, []store.Write{write(1, 1, true)}, []store.Written{{Applied: true, Count: m.stored[key(1)]}})
			}
			<-time.After(c.BigEvery)
		}
	})
}

func TestTenTimesTheLikesCostTheScheduleNoMoreRows(t *testing.T) {
	rowsAt := func(scale int64) int64 {
		stored := map[store.Key]int64{key(1): 4_000_000 * scale}
		for id := range int64(1000) {
			stored[key(2+id)] = 1000 * scale
		}
		m := scheduled(t, 3, 10*time.Minute, stored)
		require.Equal(t, 3*20+2, m.compared[key(1)], "every instance compares the large item's cache entry every 30 s")
		require.Len(t, m.compared, len(stored))
		return m.rows
	}
	small, large := rowsAt(1), rowsAt(10)
	require.Positive(t, large)
	require.LessOrEqual(t, large, small*3/2)
	require.LessOrEqual(t, small, int64(2_000_000))
}

func TestALargeItemIsRecountedOnceItsEdgesAreSavedUp(t *testing.T) {
	for count, want := range map[int64]int{500_000: 100, 4_000_000: 12, 1e15: 1, -1: 100, math.MaxInt64: 100} {
		m := scheduled(t, 1, 100*5*time.Minute, map[store.Key]int64{key(1): count, key(2): 3})
		require.Equal(t, map[store.Key]int{key(1): want, key(2): 100}, m.recounted, "a count of %d", count)
	}
}

func TestTheScheduleRepairsACountBeyondItsBudget(t *testing.T) {
	onEveryStore(t, func(t *testing.T, d db) {
		d.fill(t, 2)
		d.damage(t, "update counters set count = 150000 where item_id = ?", 1)
		d.start(t, soon(), reconcile.Deps{})
		require.Eventually(t, func() bool { return d.counts(t, map[int64]int64{1: 3}) }, time.Minute, 5*time.Millisecond)
	})
}
