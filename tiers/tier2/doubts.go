package tier2

import (
	"context"
	"maps"
	"sync"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// uncertainCommits tracks the edges of commits whose outcome is unknown (rule R9 in doc.go). Such a commit may still
// reach the database until its deadline, and would then overwrite newer writes. New writes to its edges must therefore
// wait for that deadline. Entries expire after a few seconds. The zero value is ready to use.
type uncertainCommits struct {
	mu    sync.RWMutex
	until map[likes.Edge]time.Time
	last  time.Time // the latest of all deadlines
}

// add records an uncertain commit and its deadline.
func (d *uncertainCommits) add(writes []store.Write, until time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.until == nil {
		d.until = make(map[likes.Edge]time.Time, len(writes))
	}
	now := time.Now()
	maps.DeleteFunc(d.until, func(_ likes.Edge, t time.Time) bool { return t.Before(now) })
	for i := range writes {
		if e := writes[i].Edge; until.After(d.until[e]) { // a hot item's edge may have been in two lanes
			d.until[e] = until
		}
	}
	if until.After(d.last) {
		d.last = until
	}
}

// outwait waits until no uncertain commit can still start on any of the n edges. It returns ErrUnavailable if the
// context ends first.
func (d *uncertainCommits) outwait(ctx context.Context, n int, edge func(i int) likes.Edge) error {
	var wait time.Duration
	d.mu.RLock()
	if now := time.Now(); d.last.After(now) {
		for i := range n {
			wait = max(wait, d.until[edge(i)].Sub(now))
		}
	}
	d.mu.RUnlock()
	return awaitEarlier(ctx, wait)
}

// awaitEarlier sleeps for the given duration, which the caller chooses so that an earlier operation can no longer override a
// later one. It returns ErrUnavailable if the context ends first.
func awaitEarlier(ctx context.Context, wait time.Duration) error {
	if wait > 0 && retry.Sleep(ctx, wait) != nil {
		return likes.Errorf(likes.ErrUnavailable, "an earlier operation on the edge was not over in time; nothing was applied: %w", ctx.Err())
	}
	return nil
}
