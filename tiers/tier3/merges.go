package tier3

import (
	"context"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Users erases and merges users.
type Users interface {
	store.Users
	store.Merges
}

// Merges implements erasures and user merges for the tiers that have a log. A merge has three steps. First it is
// announced in the databases, which stops new writes by the user. Then it waits until the user's earlier writes are
// applied. Finally it moves the user's edges. Without the wait, the earlier writes would be dropped instead of moved.
type Merges struct {
	Users
	// Ends returns the log's end offsets. Spooled counts the operations in this machine's spool. Left
	// counts the unapplied records below the given offsets.
	Ends    func(context.Context) ([]store.LogBounds, error)
	Spooled func(context.Context) (int64, error)
	Left    func(context.Context, []store.LogBounds) (int64, error)
	// Upstream, if set, returns a replacement for Spooled that also covers other machines.
	Upstream func(likes.UserID) func(context.Context) (int64, error)
	// Request is the maximum duration of a service call. Calls that started before a merge was announced may still write
	// for that long.
	Request time.Duration

	mu    sync.Mutex
	waits map[likes.UserID]*awaited
}

// awaited is the log position that a merge waits for.
type awaited struct {
	since    time.Time
	unlogged func(context.Context) (int64, error)
	ends     []store.LogBounds // the log's end offsets; nil until they are read
}

// BeginErase implements [store.Eraser]. For a merge, it only stores the announcement that stops the user's new writes.
// StepErase starts the merge later.
func (a *Merges) BeginErase(ctx context.Context, users []likes.UserID, into likes.UserID) error {
	if into == 0 || len(users) != 1 {
		return a.Users.BeginErase(ctx, users, into)
	}
	return a.AnnounceMerge(ctx, users[0], into)
}

// StepErase implements [store.Eraser]. While a merge is waiting for earlier operations to be applied, the result's Waits
// field is the number of those operations. The wait is tracked in memory, and starts again if the process restarts.
func (a *Merges) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	at, there, err := a.Erasure(ctx, user)
	if err != nil {
		return store.Erasure{}, err
	}
	if there && at.Begun.IsZero() {
		if at.Waits, err = a.wait(ctx, user, at.Into); err != nil || at.Waits > 0 {
			return at, err
		}
		if err := a.Users.BeginErase(ctx, []likes.UserID{user}, at.Into); err != nil {
			return store.Erasure{}, err
		}
	}
	return a.Users.StepErase(ctx, user, limit)
}

// wait returns how many operations an announced merge still waits for.
func (a *Merges) wait(ctx context.Context, user, into likes.UserID) (int64, error) {
	a.mu.Lock()
	defer a.mu.Unlock()

	w := a.waits[user]
	if w == nil {
		// Announce the merge again, in case the first process crashed before it had updated all databases.
		if err := a.AnnounceMerge(ctx, user, into); err != nil {
			return 0, err
		}
		w = &awaited{since: time.Now(), unlogged: a.Spooled}
		if a.Upstream != nil {
			w.unlogged = a.Upstream(user)
		}
		if a.waits == nil {
			a.waits = map[likes.UserID]*awaited{}
		}
		a.waits[user] = w
	}

	// Read the log's ends only once no spool or running call can add to the user's writes.
	if w.ends == nil {
		spooled, err := w.unlogged(ctx)
		if err != nil || spooled > 0 || time.Since(w.since) < a.Request {
			return max(1, spooled), err
		}
		if w.ends, err = a.Ends(ctx); err != nil {
			return 0, likes.Errorf(likes.ErrUnavailable, "a merge waits until the log is applied, which does not say where it ends; nothing was moved and nothing is lost: %w", err)
		}
	}

	left, err := a.Left(ctx, w.ends)
	if err == nil && left == 0 {
		delete(a.waits, user)
	}
	return left, err
}
