package writepath

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"likectl/pkg/base/clock"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// add commits a batch of Add mutations. New and replayed events are deduplicated in the same way, so they can
// share a batch.
func (p *Path) add(ctx context.Context, lane int, ms []likes.Mutation, out []likes.Result) error {
	f := &p.tallyFolders[lane]
	adds := f.Fold(ms, p.clock.Time())
	added := f.Added()
	began := time.Now()
	err := AddApart(adds, added, func(adds []store.Add, added []store.Added) error { return p.store.Add(ctx, adds, nil, added) })
	p.flushed(Add, len(ms), began, err)
	if err != nil {
		return err
	}
	f.Results(ms, added, p.clock.Time(), out)
	p.answered(ms, out)
	return nil
}

// AddApart adds events in one transaction. If an invalid event makes the transaction fail, it retries the events
// in smaller groups; see [Apart].
func AddApart(adds []store.Add, out []store.Added, add func([]store.Add, []store.Added) error) error {
	err := add(adds, out)
	if !Refused(err, len(adds)) {
		return err
	}
	Apart(adds, out, add, func(err error) store.Added { return store.Added{Err: err} })
	return nil
}

const (
	// forgetStep is the maximum number of expired event ids to delete per transaction. Such a transaction takes a
	// few milliseconds.
	forgetStep = 2000
	// forgetEvery is the maximum interval between checks for expired event ids.
	forgetEvery = time.Minute
	// forgetParts is the minimum number of checks per retention period.
	forgetParts = 10
)

// Forgetter deletes expired event ids. [store.Tallies] implements it.
type Forgetter interface {
	Forget(ctx context.Context, before time.Time, limit int) (int, error)
}

// Forget periodically deletes event ids that are older than the retention, until the context ends. If there is a
// backlog, it pauses after each step for as long as the step took. This leaves at least half of the store's time
// to writers. Forget may run on several instances at once.
//
// If a step fails, the next step retries its ids. The callback, if not nil, is called after each step.
func Forget(ctx context.Context, db Forgetter, clk *clock.Clock, retention time.Duration, forgot func(n int, took time.Duration, err error)) {
	pause := max(min(forgetEvery, retention/forgetParts), time.Millisecond)
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		began := time.Now()
		n, err := forgetSome(ctx, db, clk, retention)
		took := time.Since(began)
		if ctx.Err() != nil {
			return
		}
		if forgot != nil {
			forgot(n, took, err)
		}
		rest := pause
		if err == nil && n == forgetStep {
			rest = took
		}
		timer.Reset(rest)
	}
}

func forgetSome(ctx context.Context, db Forgetter, clk *clock.Clock, retention time.Duration) (int, error) {
	now, err := clk.SteadyTime(ctx)
	if err != nil {
		return 0, err
	}
	return db.Forget(ctx, now.Add(-retention), forgetStep)
}

// LogForgetting returns a callback for [Forget] that is safe for concurrent use. It logs failures and recoveries, and
// then calls next, which may be nil.
func LogForgetting(ctx context.Context, log *slog.Logger, next func(int, time.Duration, error)) func(int, time.Duration, error) {
	ctx = context.WithoutCancel(ctx) // Forget outlives ctx, and does not report its own shutdown
	job := lifecycle.Job{
		Name:    "expired event ids",
		Warning: "expired event ids were not deleted; counts are not affected",
		Log:     log,
	}
	var mu sync.Mutex
	return func(n int, took time.Duration, err error) {
		mu.Lock()
		job.Report(ctx, err)
		mu.Unlock()
		if next != nil {
			next(n, took, err)
		}
	}
}
