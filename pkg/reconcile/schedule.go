package reconcile

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/pace"
	"likectl/pkg/store"
)

// ScheduleConfig configures automatic reconciliation. Every wrong counter is repaired and logged. The tolerance
// only sets the log level: a relative difference above it is logged as an error.
type ScheduleConfig struct {
	// Sample is the number of counters per pass. Every is the interval between passes, across all instances.
	Sample    int
	Every     time.Duration
	Tolerance float64
	// BigEvery and BigTolerance replace Every and Tolerance for the large counters that [Recent] tracks.
	BigEvery     time.Duration
	BigTolerance float64
	// PerSecond is the maximum number of counters to compare per second.
	PerSecond int
}

// Deps holds a schedule's dependencies. Cache may be nil.
type Deps struct {
	Auditor store.Auditor
	Sampler store.Sampler
	Turns   store.Turns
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
	stop    context.CancelFunc
	running sync.WaitGroup
}

// turnSample names the job lock for checking a sample.
const turnSample = "reconcile"

// StartSchedule runs periodic passes until Close. It returns ErrInvalid for a bad configuration.
func StartSchedule(c ScheduleConfig, d Deps) (*Schedule, error) {
	if err := (Config{PerSecond: c.PerSecond}).Validate(); err != nil {
		return nil, err
	}
	if c.Sample < 1 || c.Every <= 0 || c.BigEvery <= 0 {
		return nil, likes.Errorf(likes.ErrInvalid, "%d counters every %v, big ones every %v: want 1 or more, and times above 0", c.Sample, c.Every, c.BigEvery)
	}
	ctx, stop := context.WithCancel(context.Background()) //nolint:forbidigo // background work, which Close cancels
	s := &Schedule{config: c, deps: d, stop: stop}
	s.running.Go(func() { s.every(ctx, c.Every, turnSample, c.Tolerance, s.sampled) })
	// Each instance checks the large counters that it wrote itself, so this pass needs no job lock.
	s.running.Go(func() {
		s.every(ctx, c.BigEvery, "", c.BigTolerance, func(context.Context) ([]store.Key, error) { return d.Recent.takeBig(), nil })
	})
	return s, nil
}

// Close stops the schedule, and interrupts a running pass.
func (s *Schedule) Close(context.Context) error {
	s.stop()
	s.running.Wait()
	return nil
}

// every runs one pass per interval. If turn is not empty, it names a job lock, and only the instance that gets the
// lock runs the pass.
func (s *Schedule) every(ctx context.Context, interval time.Duration, turn string, tolerance float64, pick func(context.Context) ([]store.Key, error)) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if err := s.pass(ctx, interval, turn, tolerance, pick); err != nil && ctx.Err() == nil {
			// The next pass retries.
			s.deps.Log.Warn("scheduled reconcile did not finish; the next pass starts over", "error", err)
		}
	}
}

func (s *Schedule) pass(ctx context.Context, interval time.Duration, turn string, tolerance float64, pick func(context.Context) ([]store.Key, error)) error {
	if turn != "" {
		// Hold the lock for slightly less than the interval, so that an early timer does not skip a pass.
		mine, err := s.deps.Turns.Turn(ctx, turn, interval*9/10)
		if err != nil || !mine {
			return err
		}
	}
	keys, err := pick(ctx)
	if err != nil {
		return err
	}
	for pacer := pace.New(s.config.PerSecond); len(keys) > 0; {
		n := min(len(keys), chunk)
		if err := s.compare(ctx, keys[:n], tolerance); err != nil {
			return err
		}
		if keys = keys[n:]; len(keys) > 0 {
			if err := pacer.Wait(ctx, n); err != nil {
				return err
			}
		}
	}
	return nil
}

// sampled picks recently written counters, and fills the sample with random ones.
func (s *Schedule) sampled(ctx context.Context) ([]store.Key, error) {
	keys := s.deps.Recent.take()
	if len(keys) >= s.config.Sample {
		return keys[:s.config.Sample], nil
	}
	more, err := s.deps.Sampler.Sample(ctx, s.config.Sample-len(keys))
	return distinct(append(keys, more...)), err
}

// compare reconciles one chunk of counters and reports the results.
func (s *Schedule) compare(ctx context.Context, keys []store.Key, tolerance float64) error {
	config := Config{Keys: keys, Cache: s.deps.Cache, PerSecond: s.config.PerSecond}
	walk, err := New(s.deps.Auditor, config, func(f Found) error { s.found(ctx, f, tolerance); return nil })
	if err != nil {
		return err
	}
	sum, err := walk.Run(ctx)
	if s.deps.Reconciled != nil {
		s.deps.Reconciled(config, sum, err)
	}
	if s.deps.Cache == nil || err != nil {
		return err
	}
	present, wrong := sum.Cache.Present, len(sum.Cache.Wrong)
	if s.deps.Cached != nil {
		s.deps.Cached(present, wrong)
	}
	if wrong > 0 {
		s.deps.Log.Error("the cache had wrong counts; they are replaced", "wrong", wrong, "compared", present)
	}
	return nil
}

// found logs a wrong counter, as an error if the relative difference exceeds the tolerance. The relative difference
// is the absolute difference divided by the number of edges, or by 1 if there are no edges.
func (s *Schedule) found(ctx context.Context, f Found, tolerance float64) {
	if s.deps.Drifted != nil {
		s.deps.Drifted(f)
	}
	share := math.Abs(float64(f.Difference())) / math.Max(float64(f.Edges), 1)
	level := slog.LevelWarn
	if share > tolerance {
		level = slog.LevelError
	}
	s.deps.Log.Log(ctx, level, "a counter differed from its edges",
		"counter", f.Counter.String(), "item_type", int(f.Item.Type), "item", int64(f.Item.ID), "stored", f.Stored, "edges", f.Edges,
		"cause", f.Cause(), "repaired", f.Repaired)
}
