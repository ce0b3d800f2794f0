// Package hotitems shards counters that are written very often. Promoting a counter gives it one row and one cache
// entry per stripe. Folding merges these shards again once the counter is quiet.
//
// Detection runs in the aggregators, which see the writes of all instances. Users are spread evenly over an item's
// stripes, so each aggregator can estimate the item's total rate from its own stripes. Aggregators need not coordinate a
// promotion, because promoting twice changes nothing. Folding requires that all aggregators find the counter quiet, so
// each aggregator stores in the database when it last found the counter busy.
package hotitems

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"likectl/pkg/base/lifecycle"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// Promote splits a counter into shards. It returns false if the counter already had shards.
func Promote(ctx context.Context, db store.CountLedger, k store.Key, shards int, cause string, rate float64) (changed bool, err error) {
	err = db.Reshape(ctx, k, func(s *store.Shape) (bool, error) {
		changed = s.Shards == 0
		s.Shards, s.Cause, s.Rate, s.BusyAt = shards, cause, int64(rate), time.Now()
		return changed, nil
	})
	return changed && err == nil, err
}

// Fold merges a counter's shards if it has not been busy since quietSince, and reports whether it did.
func Fold(ctx context.Context, db store.CountLedger, k store.Key, quietSince time.Time) (changed bool, err error) {
	err = db.Reshape(ctx, k, func(s *store.Shape) (bool, error) {
		changed = s.Shards > 0 && s.BusyAt.Before(quietSince)
		s.Shards = 0
		return changed, nil
	})
	return changed && err == nil, err
}

// Folded is the cause that Config.Changed receives when a counter's shards are merged again.
const Folded = "folded"

// Config configures a detector.
type Config struct {
	Rule
	Layout shard.Layout
	Log    *slog.Logger
	// Changed, if set, is called whenever a counter is split into shards or its shards are merged.
	Changed func(cause string)
}

// Detector finds the hot counters of one database by observing the windows that this process commits.
type Detector struct {
	cfg Config
	db  store.CountLedger

	mu      sync.Mutex
	writes  map[store.Key]int // number of writes to each counter since the last rate sample
	held    []int             // number of leased stripes in each partition group
	sharded map[store.Key]bool

	rates map[store.Key]*rateSamples // recent write rates of busy counters; only Run uses this map
}

// New returns a Detector. Call Run to start it.
func New(db store.CountLedger, cfg Config) *Detector {
	return &Detector{
		cfg: cfg, db: db, writes: map[store.Key]int{}, held: make([]int, cfg.Layout.Groups()),
		sharded: map[store.Key]bool{}, rates: map[store.Key]*rateSamples{},
	}
}

// Leased notes which partitions this process holds.
func (d *Detector) Leased(shares []store.PartitionLease) {
	d.mu.Lock()
	defer d.mu.Unlock()
	clear(d.held)
	for _, s := range shares {
		d.held[d.cfg.Layout.GroupOf(s.Partition)]++
	}
}

// Committed counts the writes of a window.
func (d *Detector) Committed(writes []store.Write) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range writes {
		d.writes[store.KeyOf(writes[i].Edge)]++
	}
}

// Sharded returns the number of sharded counters, as last read from the database.
func (d *Detector) Sharded() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.sharded)
}

// Run shards hot counters and merges the shards of quiet counters, until the context ends. A failed change can safely wait
// for a later retry, since a counter is exact with or without shards.
func (d *Detector) Run(ctx context.Context) {
	const reviewEvery = steps / 4
	reviews := lifecycle.Job{Name: "review of hot items", Warning: "sharded counters were not reviewed; counts stay exact", Log: d.cfg.Log}
	promotions := lifecycle.Job{Name: "promotion of hot items", Warning: "a hot item was not promoted to shards; its count stays exact", Log: d.cfg.Log}
	step := d.cfg.Window / steps
	tick := time.NewTicker(step)
	defer tick.Stop()
	for n, last := 0, time.Now(); ; n++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now := time.Now()
		d.measure(max(now.Sub(last), step))
		last = now
		if n%reviewEvery == 0 {
			reviews.Report(ctx, d.review(ctx))
		}
		promotions.Report(ctx, d.promote(ctx))
	}
}

// measure turns the writes since its last call into one rate sample per counter. A counter is tracked from its first high
// sample until it has been quiet for the duration of Rule.Window.
func (d *Detector) measure(took time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	rate := func(k store.Key) float64 {
		return float64(d.writes[k]*d.cfg.Layout.Stripes) / float64(max(1, d.held[d.cfg.Layout.Group(k.Item)])) / took.Seconds()
	}
	busy := min(d.cfg.FoldBelow, d.cfg.Threshold/10) / 2
	for k := range d.writes {
		if d.rates[k] == nil && rate(k) >= busy {
			d.rates[k] = new(rateSamples)
		}
	}
	for k, h := range d.rates {
		if h.push(rate(k)); float64(slices.Max(h[:])) < busy {
			delete(d.rates, k)
		}
	}
	clear(d.writes)
}

func (d *Detector) promote(ctx context.Context) error {
	for k, h := range d.rates {
		cause := d.cfg.cause(h)
		if cause == "" || d.sharded[k] { // no lock needed: only this goroutine writes d.sharded
			continue
		}
		rate := h.mean(steps/5, 0)
		changed, err := Promote(ctx, d.db, k, d.cfg.Layout.Stripes, cause, rate)
		if err != nil {
			return err
		}
		d.mu.Lock()
		d.sharded[k] = true
		d.mu.Unlock()
		if changed {
			d.tell(cause, "hot item promoted to shards", k, "cause", cause, "writes_per_second", int64(rate))
		}
	}
	return nil
}

// review records which sharded counters are busy, and folds the counters that no aggregator has found busy recently.
func (d *Detector) review(ctx context.Context) (failed error) {
	all, err := d.db.ShardedCounts(ctx)
	if err != nil {
		return err
	}
	sharded, now := make(map[store.Key]bool, len(all)), time.Now()
	// Other aggregators report busy counters only once per call of review, so allow for one more such interval.
	quietSince := now.Add(-d.cfg.FoldAfter - d.cfg.Window/4)
	for _, s := range all {
		folded := false
		if h := d.rates[s.Key]; h != nil && h.mean(steps, 0) >= d.cfg.FoldBelow {
			err = d.db.NoteBusy(ctx, s.Key, int64(h.mean(steps, 0)), now)
		} else if s.BusyAt.Before(quietSince) {
			folded, err = Fold(ctx, d.db, s.Key, quietSince)
		}
		failed = cmp.Or(failed, err)
		if folded {
			d.tell(Folded, "item is no longer hot: its shards are folded", s.Key)
		} else {
			sharded[s.Key] = true
		}
	}
	d.mu.Lock()
	d.sharded = sharded
	d.mu.Unlock()
	return failed
}

func (d *Detector) tell(cause, message string, k store.Key, more ...any) {
	d.cfg.Log.Info(message, append([]any{"counter", k.Counter.String(), "item_type", k.Item.Type, "item_id", k.Item.ID}, more...)...)
	if d.cfg.Changed != nil {
		d.cfg.Changed(cause)
	}
}
