package writepath

import (
	"context"
	"time"

	"likectl/pkg/clock"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// add flushes a lane's Adds. New and replayed events are deduplicated alike, so they share a batch.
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

// AddApart adds events in one transaction. If that is rejected, it retries them
// with [Apart].
func AddApart(adds []store.Add, out []store.Added, add func([]store.Add, []store.Added) error) error {
	err := add(adds, out)
	if !Refused(err, len(adds)) {
		return err
	}
	Apart(adds, out, add, func(err error) store.Added { return store.Added{Err: err} })
	return nil
}

const (
	// forgetStep is the number of expired events deleted per transaction, which takes a few milliseconds.
	forgetStep = 2000
	// forgetEvery is the longest pause while no events have expired.
	forgetEvery = time.Minute
	// forgetParts is the minimum number of checks per retention period.
	forgetParts = 10
)

// Forgetter deletes expired event ids. [store.Tallies] implements it.
type Forgetter interface {
	Forget(ctx context.Context, before time.Time, limit int) (int, error)
}

// Forget deletes event ids older than retention, until the context ends. With a
// backlog, it pauses after each step for as long as the step took, leaving
// writers at least half of the store's time. It may run on several instances at
// once.
//
// A failed step leaves its events for the next one. forgot, if not nil, is
// called after each step.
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
		n, err := db.Forget(ctx, clk.Time().Add(-retention), forgetStep)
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
