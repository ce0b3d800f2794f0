package preload

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"likectl/pkg/base/breaker"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// Database holds the sources of one database's rows. Breaker and Replica may be nil.
type Database struct {
	Primary store.Preloader
	Breaker breaker.Breaker
	Replica Replica

	answered *atomic.Pointer[time.Time] // when the primary last answered
}

// Replica is the source that answers while its primary does not.
type Replica interface {
	store.Preloader
	// Usable reports whether the replica is up, and close enough to its primary.
	Usable() bool
	// Complete returns the time up to which it has all commits.
	Complete() time.Time
}

// answer is the outcome of one statement.
type answer struct {
	rows store.PreloadRows
	// err is set unless the primary has answered. If replicated is true, the rows are the replica's.
	err        error
	replicated bool
	complete   time.Time // see [Replica]
}

// outage reports whether the primary has failed. One that no longer owns the rows is healthy.
func (a *answer) outage() bool {
	down := errors.Is(a.err, likes.ErrUnavailable) || errors.Is(a.err, likes.ErrUncertain)
	return down && !errors.Is(a.err, tables.ErrElsewhere)
}

// limit returns the part of a request's time that a source gets. A tier with a breaker needs the rest for its last known values.
func (d Database) limit(timeout time.Duration) time.Duration {
	if d.Breaker == nil {
		return timeout
	}
	return timeout * 2 / 5
}

var errReplicated = likes.Errorf(likes.ErrUnavailable, "the database is down or slow, and its replica lacks the row")

// read asks the primary, and also the replica if the primary fails or has used a tenth of the timeout. The tier asks the
// replica for counts, since it must compare them with its caches.
func (d Database) read(ctx context.Context, q store.PreloadQuery, timeout time.Duration) answer {
	if d.Replica == nil || !d.Replica.Usable() {
		return d.readPrimary(ctx, q, timeout)
	}
	own := withOwnCounts(q) // the primary may answer after this call
	primary := func(ctx context.Context) (answer, error) {
		a := d.readPrimary(ctx, own, timeout)
		if a.outage() {
			return a, a.err
		}
		return a, nil
	}
	replica := func(ctx context.Context) (answer, error) {
		ctx, cancel := context.WithTimeout(ctx, d.limit(timeout))
		defer cancel()
		complete := d.Replica.Complete()
		rows, err := d.Replica.Preload(ctx, store.PreloadQuery{Names: q.Names, RowQuery: q.RowQuery})
		return answer{rows: rows, err: errReplicated, replicated: true, complete: complete}, err
	}
	a, err := retry.Hedge(ctx, timeout/10, primary, replica)
	if err != nil {
		return answer{err: err}
	}
	if !a.replicated {
		for i, c := range q.Counted {
			c.Values = own.Counted[i].Values
		}
	}
	return a
}

// withOwnCounts returns a copy of q that receives its counts separately.
func withOwnCounts(q store.PreloadQuery) store.PreloadQuery {
	q.Counted = slices.Clone(q.Counted)
	for i, c := range q.Counted {
		q.Counted[i] = new(*c)
		q.Counted[i].Values = slices.Clone(c.Values)
	}
	return q
}

func (d Database) silentFor(period time.Duration) bool {
	last := d.answered.Load()
	return last == nil || time.Since(*last) >= period
}

// readPrimary gives up on a hung server at the limit. It goes on waiting for a busy one, which answers other pages.
func (d Database) readPrimary(ctx context.Context, q store.PreloadQuery, timeout time.Duration) (a answer) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	limit := d.limit(timeout)
	hang := time.AfterFunc(limit, func() {
		if d.silentFor(limit / 2) {
			cancel()
		}
	})
	defer hang.Stop()
	err := breaker.OrTrusted(d.Breaker).Do(ctx, func(ctx context.Context) error {
		a.rows, a.err = d.Primary.Preload(ctx, q)
		if a.outage() && ctx.Err() == nil { // one broken connection is no outage
			a.rows, a.err = d.Primary.Preload(ctx, q)
		}
		if a.outage() {
			return a.err
		}
		d.answered.Store(new(time.Now()))
		return nil
	})
	a.err = cmp.Or(err, a.err)
	return a
}
