package preload

import (
	"cmp"
	"context"
	"errors"
	"time"

	"likectl/pkg/ladder"
	"likectl/pkg/likes"
	"likectl/pkg/store/tables"
)

// Database holds the sources of one database's rows. Breaker and Replica may be nil.
type Database struct {
	Primary Source
	Breaker ladder.Guard
	Replica Replica
}

// Replica is the source that answers while its primary does not.
type Replica interface {
	Source
	// Usable reports whether the replica is up, and close enough to its primary.
	Usable() bool
}

// answer is the outcome of one statement.
type answer struct {
	rows Rows
	// err is the primary's error. If replicated is true, the rows are the replica's.
	err        error
	replicated bool
}

// outage reports whether the primary has failed. One that no longer owns the rows is healthy.
func (a *answer) outage() bool {
	down := errors.Is(a.err, likes.ErrUnavailable) || errors.Is(a.err, likes.ErrUncertain)
	return down && !errors.Is(a.err, tables.ErrElsewhere)
}

func (d Database) hasReplica() bool { return d.Replica != nil && d.Replica.Usable() }

// patience returns the share of a request's time that the primary gets. The better the next source, the smaller it is.
func (d Database) patience(timeout time.Duration) time.Duration {
	switch {
	case d.hasReplica():
		return timeout / 10
	case d.Breaker != nil: // the tier has last known values
		return timeout * 2 / 5
	default:
		return timeout
	}
}

// read asks the primary, and then the replica. The tier asks the replica for counts, since it must compare them with its caches.
func (d Database) read(ctx context.Context, q Query, timeout time.Duration) answer {
	a := d.readPrimary(ctx, q, timeout)
	if !a.outage() || !d.hasReplica() {
		return a
	}
	ctx, cancel := context.WithTimeout(ctx, timeout*2/5)
	defer cancel()
	rows, err := d.Replica.Preload(ctx, Query{Names: q.Names, RowQuery: q.RowQuery})
	a.rows = rows
	a.replicated = err == nil
	return a
}

// readPrimary reports a timeout to the breaker, so that only the first few pages wait for a hung server.
func (d Database) readPrimary(ctx context.Context, q Query, timeout time.Duration) (a answer) {
	err := ladder.OrTrusted(d.Breaker).Do(ctx, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, d.patience(timeout))
		defer cancel()
		a.rows, a.err = d.Primary.Preload(ctx, q)
		if a.outage() && ctx.Err() == nil { // one broken connection is no outage
			a.rows, a.err = d.Primary.Preload(ctx, q)
		}
		if a.outage() {
			return a.err
		}
		return nil
	})
	a.err = cmp.Or(err, a.err)
	return a
}
