package reconcile_test

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/logtest"
)

// soon is a schedule whose passes come as fast as a test can wait for them.
func soon() reconcile.ScheduleConfig {
	return reconcile.ScheduleConfig{
		Sample: 1000, Every: 20 * time.Millisecond, Tolerance: 0.5,
		BigEvery: time.Hour, BigTolerance: 0.5, PerSecond: reconcile.MaxPerSecond,
	}
}

func recent(t *testing.T, size, bigFrom int) *reconcile.Recent {
	t.Helper()
	r, err := reconcile.NewRecent(1, size, bigFrom)
	require.NoError(t, err)
	return r
}

// start runs a schedule over a store until the test ends.
func (d db) start(t *testing.T, c reconcile.ScheduleConfig, deps reconcile.Deps) {
	t.Helper()
	deps.Auditor, deps.Sampler, deps.Locks = d, d, d
	if deps.Recent == nil {
		deps.Recent = recent(t, 100, 100)
	}
	if deps.Log == nil {
		deps.Log = slog.New(slog.DiscardHandler)
	}
	s, err := reconcile.StartSchedule(c, deps)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close(context.Background())) })
}

func (d db) counts(t *testing.T, want map[int64]int64) bool {
	t.Helper()
	for id, n := range want {
		row := make([]store.CountRow, 1)
		require.NoError(t, d.Counts(t.Context(), likes.Likes, []likes.Item{key(id).Item}, row))
		if row[0].N != n {
			return false
		}
	}
	return true
}

func TestTheScheduleRepairsWithoutBeingAsked(t *testing.T) {
	onEveryStore(t, func(t *testing.T, d db) {
		d.fill(t, 40)
		var found atomic.Int64
		for range 2 { // two instances, which take turns
			d.start(t, soon(), reconcile.Deps{Drifted: func(reconcile.Found) { found.Add(1) }})
		}
		d.damage(t, "update counters set count = count + 7 where item_id = ?", 3)
		d.damage(t, "update counters set count = -4 where item_id = ?", 40)
		// A pass that takes longer than the interval meets the next one: then both report.
		require.Eventually(t, func() bool { return d.counts(t, map[int64]int64{3: 3, 40: 3}) && found.Load() >= 2 }, time.Minute, 5*time.Millisecond)
	})
}

// A counter that was written is looked at before all others, however many there are.
func TestWhatWasWrittenLatelyComesFirst(t *testing.T) {
	onEveryStore(t, func(t *testing.T, d db) {
		const items = 1500
		d.fill(t, items)
		r := recent(t, 10, 100)
		writes := []store.Write{write(9, 1234, true)}
		written := make([]store.Written, 1)
		require.NoError(t, d.Commit(t.Context(), store.Commit{Writes: writes}, written))
		r.Wrote(0, writes, written)
		d.damage(t, "update counters set count = count + 7 where item_id = ?", 1234)
		first := make(chan reconcile.Summary, 1)
		c := soon()
		c.Sample = 1
		d.start(t, c, reconcile.Deps{Recent: r, Reconciled: func(_ reconcile.Config, sum reconcile.Summary, err error) {
			select {
			case first <- sum:
			default:
			}
		}})
		require.Equal(t, reconcile.Summary{Checked: 1, Drifted: 1, Repaired: 1, Magnitude: 7}, <-first)
	})
}

func TestBeyondTheToleranceIsAnError(t *testing.T) {
	onEveryStore(t, func(t *testing.T, d db) {
		d.fill(t, 2)
		d.damage(t, "update counters set count = count + 1 where item_id = ?", 1)
		d.damage(t, "update counters set count = count + 2 where item_id = ?", 2)
		var log logtest.Buffer
		d.start(t, soon(), reconcile.Deps{Log: slog.New(slog.NewTextHandler(&log, nil))})
		require.Eventually(t, func() bool { return strings.Count(log.String(), "repaired=true") >= 2 }, time.Minute, 5*time.Millisecond)
		require.Regexp(t, `level=WARN msg="a counter differed from its edges" counter=likes item_type=1 item=1 stored=4 edges=3 cause=excess repaired=true`, log.String())
		require.Regexp(t, `level=ERROR msg="a counter differed from its edges" counter=likes item_type=1 item=2 stored=5 edges=3`, log.String())
	})
}

// cached is a cache that records its calls.
type cached chan []store.Key

func (c cached) Compare(ctx context.Context, keys []store.Key, _ bool) (reconcile.Cached, error) {
	select {
	case c <- keys:
		return reconcile.Cached{Present: len(keys), Wrong: make([]reconcile.Wrong, 1)}, nil
	case <-ctx.Done():
		return reconcile.Cached{}, ctx.Err()
	}
}

func TestTheCacheIsComparedAfterTheCounters(t *testing.T) {
	onEveryStore(t, func(t *testing.T, d db) {
		d.fill(t, 3)
		asked, told := make(cached), make(chan [2]int, 1)
		c := soon()
		c.Every = 10 * time.Millisecond
		d.start(t, c, reconcile.Deps{Cache: asked, Cached: func(present, wrong int) {
			select {
			case told <- [2]int{present, wrong}:
			default:
			}
		}})
		require.ElementsMatch(t, []store.Key{key(1), key(2), key(3)}, <-asked)
		require.Equal(t, [2]int{3, 1}, <-told)
	})
}

func TestASchedulesLimitsAreChecked(t *testing.T) {
	for name, spoil := range map[string]func(*reconcile.ScheduleConfig){
		"sample": func(c *reconcile.ScheduleConfig) { c.Sample = 0 },
		"every":  func(c *reconcile.ScheduleConfig) { c.Every = 0 },
		"big":    func(c *reconcile.ScheduleConfig) { c.BigEvery = -1 },
		"rate":   func(c *reconcile.ScheduleConfig) { c.PerSecond = 0 },
	} {
		c := soon()
		spoil(&c)
		_, err := reconcile.StartSchedule(c, reconcile.Deps{})
		require.ErrorIs(t, err, likes.ErrInvalid, name)
	}
	_, err := reconcile.NewRecent(2, 1, 1)
	require.ErrorIs(t, err, likes.ErrInvalid)
}
