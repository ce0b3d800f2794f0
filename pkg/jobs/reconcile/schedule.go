package reconcile

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"likectl/pkg/base/lifecycle"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// ScheduleConfig configures automatic reconciliation. Every wrong counter is repaired and logged. The tolerance
// only sets the log level: a relative difference above it is logged as an error.
type ScheduleConfig struct {
	// Sample is the number of counters per pass. Every is the interval between passes, across all instances.
	// A pass recounts up to 100 edges for each counter of Sample, and takes a hundredth of the database's time.
	Sample    int
	Every     time.Duration
	Tolerance float64
	// BigEvery is how often the cache entries of the large counters that [Recent] tracks are checked. BigTolerance
	// replaces Tolerance for counters of that size.
	BigEvery     time.Duration
	BigTolerance float64
	// PerSecond is the maximum number of counters to compare per second. MaxPerSecond also lifts the limits on time.
	PerSecond int
}

// Deps holds a schedule's dependencies. Cache may be nil.
type Deps struct {
	Auditor store.Auditor
	Sampler store.Sampler
	Locks   store.JobLocks
	Recent  *Recent
	Cache   Cache
	Log     *slog.Logger
	// Drifted, Reconciled and Cached are optional callbacks for the results.
	Drifted    func(Found)
	Reconciled func(Config, Summary, error)
	Cached     func(present, wrong int)
}

// Schedule compares counters with their edges from time to time.
type Schedule struct {
	config  ScheduleConfig
	deps    Deps
	budget  budget
	stop    context.CancelFunc
	running sync.WaitGroup
}

// sampleLock names the job lock for checking a sample.
const sampleLock = "reconcile"

// StartSchedule runs periodic passes until Close. It returns ErrInvalid for a bad configuration.
func StartSchedule(c ScheduleConfig, d Deps) (*Schedule, error) {
	if err := (Config{PerSecond: c.PerSecond}).Validate(); err != nil {
		return nil, err
	}
	if c.Sample < 1 || c.Every <= 0 || c.BigEvery <= 0 {
		return nil, likes.Errorf(likes.ErrInvalid, "%d counters every %v, big ones every %v: want 1 or more, and times above 0", c.Sample, c.Every, c.BigEvery)
	}
	ctx, stop := context.WithCancel(context.Background()) //nolint:forbidigo // background work, which Close cancels
	s := &Schedule{config: c, deps: d, stop: stop, budget: budget{perPass: int64(c.Sample) * edgesPerCounter}}
	s.running.Go(func() { s.every(ctx, "reconcile of a sample", c.Every, s.checkSample) })
	s.running.Go(func() { s.every(ctx, "reconcile of large counters", c.BigEvery, s.checkBig) })
	return s, nil
}

// Close stops the schedule, and interrupts a running pass.
func (s *Schedule) Close(context.Context) error {
	s.stop()
	s.running.Wait()
	return nil
}

// every runs one pass per interval, however long a pass takes.
func (s *Schedule) every(ctx context.Context, name string, interval time.Duration, pass func(context.Context) error) {
	job := lifecycle.Job{Name: name, Warning: "scheduled reconcile did not finish; the next pass starts over", Log: s.deps.Log}
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		job.Report(ctx, pass(ctx))
	}
}

// checkSample recounts as much of a sample as the budget allows, and checks the cache entries of all of it.
func (s *Schedule) checkSample(ctx context.Context) error {
	// Hold the lock for slightly less than the interval, so that an early timer does not skip a pass.
	mine, err := s.deps.Locks.LockRound(ctx, sampleLock, s.config.Every*9/10)
	if err != nil || !mine {
		return err
	}
	p := newPass(s.config.Every, s.config.PerSecond)
	keys, err := s.sampled(ctx)
	if err != nil {
		return err
	}
	p.timeBudget.Charge(time.Since(p.began))
	costs := make(map[store.Key]int64, len(keys))
	predict := func(ctx context.Context, keys []store.Key) error { return addCosts(ctx, s.deps.Auditor, keys, costs) }
	unknown, _, err := p.run(ctx, phase{untilPercent: 30, do: timed(predict)}, keys)
	if err != nil {
		return err
	}
	chosen, skipped := s.budget.spend(keys[:len(keys)-len(unknown)], costs)
	left, tooSlow, err := p.run(ctx, phase{untilPercent: 75, rows: costs, do: s.recount}, chosen)
	if err != nil {
		return err
	}
	if len(tooSlow) > 0 {
		s.deps.Log.Info("some counters could not be recounted within a second, and were skipped; `likectl reconcile --all` checks them",
			"counters", len(tooSlow), "item_type", int(tooSlow[0].Item.Type), "item", int64(tooSlow[0].Item.ID))
	}
	return s.checkCacheOf(ctx, p, slices.Concat(tooSlow, skipped, left, unknown))
}

// checkBig checks the cache entries of the large counters that this instance wrote, so it needs no job lock.
func (s *Schedule) checkBig(ctx context.Context) error {
	return s.checkCacheOf(ctx, newPass(s.config.BigEvery, s.config.PerSecond), shuffled(s.deps.Recent.takeBig()))
}

func (s *Schedule) checkCacheOf(ctx context.Context, p *pass, keys []store.Key) error {
	if s.deps.Cache == nil {
		return nil
	}
	_, _, err := p.run(ctx, phase{untilPercent: 90, do: timed(s.checkCache)}, keys)
	return err
}

// sampled picks recently written counters, and fills the sample with random ones. Both come in random order, since a pass
// may not get to all.
func (s *Schedule) sampled(ctx context.Context) ([]store.Key, error) {
	recent := s.deps.Recent.take()
	if len(recent) >= s.config.Sample {
		return shuffled(recent)[:s.config.Sample], nil
	}
	more, err := s.deps.Sampler.Sample(ctx, s.config.Sample-len(recent))
	more = slices.DeleteFunc(distinct(more), func(k store.Key) bool {
		_, isRecent := slices.BinarySearchFunc(recent, k, store.Key.Compare)
		return isRecent
	})
	return append(shuffled(recent), shuffled(more)...), err
}

func shuffled(keys []store.Key) []store.Key {
	rand.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	return keys
}

// recount reconciles some counters and reports the results. It returns the time of the comparison: repairs need no rest.
func (s *Schedule) recount(ctx context.Context, keys []store.Key) (time.Duration, error) {
	config := Config{Keys: keys, Cache: s.deps.Cache, PerSecond: s.config.PerSecond}
	walk, err := New(s.deps.Auditor, config, func(f Found) error { s.found(ctx, f); return nil })
	if err != nil {
		return 0, err
	}
	walk.scheduled = true
	began := time.Now()
	sum, err := walk.Run(ctx)
	took := time.Since(began) - walk.repairing
	if s.deps.Reconciled != nil && !errors.Is(err, errTooSlow) {
		s.deps.Reconciled(config, sum, err)
	}
	if s.deps.Cache != nil && err == nil {
		s.reportCache(sum.Cache)
	}
	return took, err
}

// checkCache compares cache entries with their counters, and reads no edges.
func (s *Schedule) checkCache(ctx context.Context, keys []store.Key) error {
	result, err := s.deps.Cache.Compare(ctx, keys, false)
	s.reportCache(result)
	if errors.Is(err, likes.ErrUnavailable) { // outages are reported elsewhere
		return nil
	}
	return err
}

func (s *Schedule) reportCache(c Cached) {
	if s.deps.Cached != nil {
		s.deps.Cached(c.Present, len(c.Wrong))
	}
	if len(c.Wrong) > 0 {
		s.deps.Log.Error("the cache had wrong counts; they are replaced", "wrong", len(c.Wrong), "compared", c.Present)
	}
}

// found logs a wrong counter, as an error if the relative difference exceeds the tolerance. The relative difference
// is the absolute difference divided by the number of edges, or by 1 if there are no edges.
func (s *Schedule) found(ctx context.Context, f Found) {
	if s.deps.Drifted != nil {
		s.deps.Drifted(f)
	}
	relative := math.Abs(float64(f.Difference())) / math.Max(float64(f.Edges), 1)
	tolerance := s.config.Tolerance
	if f.Edges >= s.deps.Recent.bigFrom {
		tolerance = s.config.BigTolerance
	}
	level := slog.LevelWarn
	if relative > tolerance {
		level = slog.LevelError
	}
	s.deps.Log.Log(ctx, level, "a counter differed from its edges",
		"counter", f.Counter.String(), "item_type", int(f.Item.Type), "item", int64(f.Item.ID), "stored", f.Stored, "edges", f.Edges,
		"cause", f.Cause(), "repaired", f.Repaired)
}
