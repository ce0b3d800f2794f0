// Package erase erases or merges users, and issues signed receipts.
//
// An erasure is first recorded in the store ([store.Users]), which then rejects all writes by the user. Next, the
// user's rows are deleted in steps. After each step, every counter still equals the number of its edges. The service
// keeps running meanwhile, and an interrupted erasure resumes when it is run again.
//
// Steps are short and throttled, because they lock items that other users are
// liking.
package erase

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"likectl/pkg/base/pace"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Limits on an erasure run.
const (
	// DefaultPerSecond leaves most of a small database's capacity for user traffic.
	// Erasing a user with a million likes takes 200 s, or longer on a slow database.
	DefaultPerSecond = 5000
	// MaxPerSecond exceeds any store's speed, so it disables throttling.
	MaxPerSecond = 10_000_000
	// MaxUsers is the maximum number of users in one run.
	MaxUsers = 1_000_000

	// stepTime is the target duration of one deletion step. A step locks items, which delays likes of those items.
	// That delay should be shorter than the disk flush that every like needs anyway.
	stepTime = 10 * time.Millisecond
	// minStep is the smallest step size in rows, since each step costs a commit. firstStep is the initial step size.
	minStep   = 50
	firstStep = 200
	// A merge waits until the operations that were accepted before it have been applied. It checks this backlog once
	// per pollInterval, and gives up if the size of the backlog does not change for stallTimeout.
	pollInterval, stallTimeout = 200 * time.Millisecond, 90 * time.Second
	// busyOneIn is the time budget: steps take one part in busyOneIn of the time.
	busyOneIn = 3
)

// Config says who is erased and how fast.
type Config struct {
	// Users must hold between 1 and MaxUsers distinct users.
	Users []likes.UserID
	// Into, if not 0, is the target of a merge. Users must then hold exactly one user, whose data moves to the target.
	Into likes.UserID
	// Begun is true if the erasures or merges are already recorded, and only need to be resumed.
	Begun bool
	// PerSecond bounds how many rows are removed in a second, 1 to MaxPerSecond.
	PerSecond int
}

// Validate returns ErrInvalid if a field is out of range.
func (c Config) Validate() error {
	switch n := len(c.Users); {
	case n < 1 || n > MaxUsers:
		return likes.Errorf(likes.ErrInvalid, "%d users, want 1 to %d", n, MaxUsers)
	case c.PerSecond < 1 || c.PerSecond > MaxPerSecond:
		return likes.Errorf(likes.ErrInvalid, "%d rows per second, want 1 to %d", c.PerSecond, MaxPerSecond)
	case c.Into < 0:
		return likes.Errorf(likes.ErrInvalid, "user %d to merge into, want an id above 0", c.Into)
	case c.Into != 0 && (n != 1 || c.Begun):
		return likes.Errorf(likes.ErrInvalid, "one user can be merged into another at a time")
	case c.Into != 0 && c.Into == c.Users[0]:
		return likes.Errorf(likes.ErrInvalid, "user %d cannot be merged into itself", c.Into)
	}
	for i, u := range c.Users {
		if u < 1 {
			return likes.Errorf(likes.ErrInvalid, "users[%d] is %d, want an id above 0", i, u)
		}
	}
	return nil
}

// Summary is the result of a run.
type Summary struct {
	// Users is the number of erasures that this run finished. Already is the number that had finished before the run.
	Users, Already int64
	// Removed holds the numbers of rows that were deleted or, in a merge, moved to the target user.
	Removed store.Remains
}

// Rows is the number of rows removed.
func (s Summary) Rows() int64 { return s.Removed.Edges + s.Removed.Tombstones + s.Removed.Relations }

// Work erases or merges a list of users. It cannot be reused after Run.
type Work struct {
	store  store.Eraser
	config Config
	ended  func(likes.UserID, store.Erasure) error
	pacer  *pace.Pacer
	size   int // number of rows in the next step
	sum    Summary
	rows   atomic.Int64
	users  atomic.Int64
	waits  atomic.Int64
}

// New returns a Work that is ready to run, or ErrInvalid. Run calls the callback for every user whose erasure is
// finished, even if an earlier run finished it. An error from the callback stops the run.
func New(s store.Eraser, c Config, ended func(likes.UserID, store.Erasure) error) (*Work, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	return &Work{store: s, config: c, ended: ended, size: min(firstStep, c.PerSecond)}, nil
}

// Progress returns how many rows have been removed and how many users are done.
// It may be called while the work runs.
func (w *Work) Progress() (rows, users int64) { return w.rows.Load(), w.users.Load() }

// Waits returns the number of operations that must be applied before a merge can continue. It may be called during Run.
func (w *Work) Waits() int64 { return w.waits.Load() }

// Run erases the users and returns a summary, even after an error. Before it deletes any row, it records all the
// erasures. From then on, the users cannot write.
func (w *Work) Run(ctx context.Context) (Summary, error) {
	if !w.config.Begun {
		for from := 0; from < len(w.config.Users); from += store.MaxErase {
			users := w.config.Users[from:min(from+store.MaxErase, len(w.config.Users))]
			err := retry.Do(ctx, func() error { return w.store.BeginErase(ctx, users, w.config.Into) })
			if err != nil {
				return w.sum, fmt.Errorf("begin erasures: %w", err)
			}
		}
	}
	w.pacer = pace.New(w.config.PerSecond)
	var stands error
	for _, u := range w.config.Users {
		err := w.user(ctx, u)
		if errors.Is(err, errStalled) { // continue with the other users
			stands = err
			continue
		}
		if err != nil {
			return w.sum, err
		}
		w.users.Add(1)
	}
	return w.sum, stands
}

// user completes one user's erasure.
func (w *Work) user(ctx context.Context, u likes.UserID) error {
	var at store.Erasure
	err := retry.Do(ctx, func() error {
		var begun bool
		var err error
		at, begun, err = w.store.Erasure(ctx, u)
		if err == nil && !begun {
			err = likes.Errorf(likes.ErrInvalid, "no erasure of this user has begun")
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("read an erasure: %w", err)
	}
	if !at.Finished.IsZero() {
		w.sum.Already++
		return w.ended(u, at)
	}

	budget := pace.Share{OneIn: busyOneIn}
	for at.Finished.IsZero() {
		now, took, err := w.step(ctx, u)
		if w.config.PerSecond < MaxPerSecond {
			budget.Charge(took)
		}
		if err == nil && now.Waits > 0 {
			now, err = w.wait(ctx, u, now)
		}
		if err != nil {
			return fmt.Errorf("erase user %v: %w", at.User, err)
		}

		n := w.count(at, now)
		at = now
		// Count at least one row, because even an empty step costs a transaction.
		if err := w.pacer.Wait(ctx, max(1, n)); err != nil {
			return err
		}
		if err := budget.Rest(ctx); err != nil {
			return err
		}
	}

	w.sum.Users++
	return w.ended(u, at)
}

// errStalled means that a merge is stuck, because the earlier operations that it waits for are not being applied.
var errStalled = errors.New("none of them was applied for so long")

// wait polls a merge until the user's earlier operations have all been applied.
func (w *Work) wait(ctx context.Context, u likes.UserID, now store.Erasure) (store.Erasure, error) {
	defer w.waits.Store(0)
	for last := time.Now(); now.Waits > 0; {
		before := w.waits.Swap(now.Waits)
		if now.Waits != before {
			last = time.Now()
		}
		if time.Since(last) > stallTimeout && !now.Begun.IsZero() {
			return now, likes.Errorf(likes.ErrUnavailable, "the erasure waits for %d log records or other regions, and for %v: %w; check that an aggregator runs, "+
				"and at tier 5 that `likectl regions` shows every region", now.Waits, stallTimeout, errStalled)
		} else if time.Since(last) > stallTimeout {
			return now, likes.Errorf(likes.ErrUnavailable, "the merge waits until %d operations are applied that were accepted before it, and for %v: %w; check that an aggregator runs, "+
				"and that the log, all databases, all instances and at tier 5 MirrorMaker are up; nothing was moved and nothing is lost", now.Waits, stallTimeout, errStalled)
		}
		if err := retry.Sleep(ctx, pollInterval); err != nil {
			return now, err
		}
		var err error
		if now, _, err = w.step(ctx, u); err != nil {
			return now, err
		}
	}
	return now, nil
}

// step deletes some rows and returns the time taken. It adapts the next step's size to that time.
func (w *Work) step(ctx context.Context, u likes.UserID) (now store.Erasure, took time.Duration, err error) {
	// Limit a step to one second's worth of rows, to avoid bursts.
	least := min(minStep, w.config.PerSecond)
	most := min(w.config.PerSecond, store.MaxErase)
	err = retry.Do(ctx, func() error {
		began := time.Now()
		// Repeating is safe: a row that is gone is not removed again.
		now, err = w.store.StepErase(ctx, u, w.size)
		took = time.Since(began)
		if err != nil {
			w.size = max(least, w.size/4) // the step may have been too large for the store
		}
		return err
	})
	w.size = max(least, min(pace.Fit(w.size, took, stepTime), most))
	return now, took, err
}

// count adds the rows that a step removed to the summary, and returns their number.
func (w *Work) count(before, now store.Erasure) int {
	edges, tombstones, relations := now.Edges-before.Edges, now.Tombstones-before.Tombstones, now.Relations-before.Relations
	w.sum.Removed.Edges += edges
	w.sum.Removed.Tombstones += tombstones
	w.sum.Removed.Relations += relations
	n := edges + tombstones + relations
	w.rows.Add(n)
	return int(n)
}

// Resume completes all unfinished erasures, whichever process began them. It calls the callback for each user.
func Resume(ctx context.Context, s store.Eraser, perSecond int, ended func(likes.UserID, store.Erasure) error) (Summary, error) {
	var all Summary
	for {
		var users []likes.UserID
		err := retry.Do(ctx, func() (err error) { users, err = s.Unfinished(ctx, store.MaxErase); return err })
		if err != nil || len(users) == 0 {
			return all, err
		}
		w, err := New(s, Config{Users: users, Begun: true, PerSecond: perSecond}, ended)
		if err != nil {
			return all, err
		}
		sum, err := w.Run(ctx)
		all.Users += sum.Users
		all.Already += sum.Already
		all.Removed.Edges += sum.Removed.Edges
		all.Removed.Tombstones += sum.Removed.Tombstones
		all.Removed.Relations += sum.Removed.Relations
		if err != nil {
			return all, err
		}
	}
}
