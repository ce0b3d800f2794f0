package tier4

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/pace"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	// A database's leader checks for a restart every leadEvery. Other processes only read the progress, every watchEvery,
	// or every leadEvery while they mark counts as stale.
	leadEvery, watchEvery = time.Second, 10 * time.Second
	// maxLag is the lag of the log from which a recount yields to the counting of new likes.
	maxLag = 3 * time.Second
	// recountOneIn and recountBurst are a recount's time budget. It is large, because users see stale counts until the end.
	recountOneIn, recountBurst = 2, 2 * time.Second
	// progressEvery is the interval between log lines.
	progressEvery = time.Minute
)

// Recounter repairs one database's counts after it may have lost commits; see [store.Recount]. It reads the log records that
// may have been lost, a step at a time, recounts the counters that they name, and saves its progress in the database.
//
// Only the process for which [Ledger.Leads] holds does the work, although two would do no harm.
type Recounter struct {
	Store    *Store
	Database int
	Log      *slog.Logger
	// Now returns the reference time.
	Now func() time.Time
	// Lost is called to report that the change feed may be wrong up to the given time.
	Lost func(ctx context.Context, since time.Time) error
	// Recounted receives the counters that were verified or corrected.
	Recounted func(keys []store.Key)

	ledger *Ledger
	db     store.Recounts
	budget pace.Share

	// verified has the counters that need no further recount. It saves work, since the log names popular ones many times.
	verified map[store.Key]bool
	// server identifies the run of the database's server for which verified is valid.
	server int64
	// replayedAt is when that server was first seen to have applied the lost records again.
	replayedAt time.Time

	// left and incomplete are the results of [Recounter.Status].
	left       atomic.Int64
	incomplete atomic.Bool
	// clean is the last state if it had nothing to recount, and otherwise nil. doubted means that a count has failed
	// [Recounter.Verified] since that state was read.
	clean   atomic.Pointer[cleanState]
	doubted atomic.Bool
	// endedAt is when a recount was last seen to end.
	endedAt time.Time
	// readAt is when the state was last read, and loggedAt when the progress was last logged.
	readAt   time.Time
	loggedAt time.Time
}

// cleanState says that a database's counts are right up to an epoch, unless they were read before a time.
type cleanState struct {
	epoch likes.Epoch
	since time.Time
}

// Verified reports whether a count needs no recount. A new epoch may follow a failover, so its counts are not verified
// before the state is read again.
func (r *Recounter) Verified(epoch likes.Epoch, asOf time.Time) bool {
	clean := r.clean.Load()
	if clean == nil || epoch > clean.epoch {
		r.doubted.Store(true)
		return false
	}
	return !asOf.Before(clean.since)
}

// Status returns [store.Recount.Left] and [store.Recount.Incomplete] as they were last read.
func (r *Recounter) Status() (left int64, incomplete bool) { return r.left.Load(), r.incomplete.Load() }

// Run works until the context ends.
func (r *Recounter) Run(ctx context.Context) {
	r.ledger = r.Store.ledgers[r.Database]
	r.db = r.ledger.cfg.Recounts
	r.budget = pace.Share{OneIn: recountOneIn, Burst: recountBurst}

	job := lifecycle.Job{
		Name:    "recount",
		Warning: "the recount after a restart or failover is delayed, so counts stay marked stale; no like is lost; retrying",
		Log:     r.Log,
		Every:   leadEvery,
		AtOnce:  true,
	}
	job.Run(ctx, func(ctx context.Context) error {
		for r.ledger.Leads() || r.doubted.Swap(false) || time.Since(r.readAt) >= watchEvery {
			more, err := r.step(ctx)
			if errors.Is(err, likes.ErrFenced) {
				break
			}
			if err != nil || !more {
				return err
			}
			job.Report(ctx, nil)
		}
		return lifecycle.ErrSkipped
	})
}

// step does some of the work, and reports whether the next step should follow at once.
func (r *Recounter) step(ctx context.Context) (more bool, _ error) {
	r.readAt = time.Now()
	state, err := r.db.Recount(ctx, r.ledger.cfg.Topic)
	if retry.Temporary(err) { // the circuit breaker reports an outage
		return false, lifecycle.ErrSkipped
	}
	if err != nil {
		return false, err
	}
	r.setStatus(state)

	if !r.ledger.Leads() {
		r.verified = nil
		return false, lifecycle.ErrSkipped
	}
	if state.Left() == 0 {
		r.verified = nil
		state.Repaired = 0
		return false, r.save(ctx, state)
	}

	// Add the records that a new restart may have lost, and save them before any is recounted.
	bounds, err := r.Store.log.Bounds(ctx)
	if err != nil {
		return false, err
	}
	restarted := len(state.Starts) > 0
	state.Update(bounds, r.appliesPartition)
	if restarted {
		r.loggedAt = time.Time{}
		return true, r.save(ctx, state)
	}

	r.logProgress(state)
	if err := r.awaitApplied(ctx, bounds); err != nil {
		return false, err
	}
	if err := r.advance(ctx, &state); err != nil {
		return false, err
	}
	if err := r.save(ctx, state); err != nil {
		return false, err
	}

	if state.Left() == 0 {
		r.Log.Info("the recount after a restart or failover has ended", "repaired", state.Repaired)
	}
	return len(state.Ranges) > 0, nil
}

// appliesPartition reports whether the database applies records of a log partition.
func (r *Recounter) appliesPartition(partition int) bool {
	return r.ledger.cfg.Layout.Holds(r.Store.Slots(), r.Database, partition)
}

// awaitApplied waits until the database has applied the log up to the given ends, and gives up after maxLag. Until then, a lost
// window may still be writing its edges, which would spoil a count that was already verified.
func (r *Recounter) awaitApplied(ctx context.Context, ends []store.LogBounds) error {
	began := time.Now()
	return store.AwaitBacklog(ctx, store.Forever, func() (int64, error) {
		if time.Since(began) > maxLag {
			return 0, lifecycle.ErrSkipped
		}
		return r.Store.leftIn(ctx, r.Database, ends)
	})
}

func (r *Recounter) save(ctx context.Context, state store.Recount) error {
	if err := r.db.SaveRecount(ctx, r.ledger.cfg.Topic, state); err != nil {
		return err
	}
	r.setStatus(state)
	return nil
}

// setStatus updates the results of [Recounter.Status] and [Recounter.Verified], and logs an error when the recount becomes
// incomplete.
func (r *Recounter) setStatus(state store.Recount) {
	wasLeft := r.left.Swap(state.Left())
	wasIncomplete := r.incomplete.Swap(state.Incomplete)
	if wasLeft > 0 || wasIncomplete {
		r.endedAt = r.Now() // the caches may have wrong counts up to here
	}

	if state.Left() > 0 || state.Incomplete {
		r.clean.Store(nil)
	} else {
		r.clean.Store(&cleanState{state.Epoch, r.endedAt})
	}

	if state.Incomplete && !wasIncomplete {
		r.Log.Error("counts are marked stale, because a restore or failover may have left wrong ones that the log cannot name; the likes are in Cassandra; " +
			"run `likectl reconcile --all --restart`")
	}
}

func (r *Recounter) logProgress(state store.Recount) {
	if time.Since(r.loggedAt) < progressEvery {
		return
	}
	r.loggedAt = time.Now()
	r.Log.Info("recounting after a restart or failover; counts are marked stale until this ends",
		"records_left", state.Left(), "repaired", state.Repaired)
}
