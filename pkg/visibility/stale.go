package visibility

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/retry"
)

// restriction records whether any item is restricted.
type restriction uint8

const (
	// restricted means that some item is restricted, or may be.
	restricted restriction = iota
	// unrestricted means that no item is restricted.
	unrestricted
	// wasUnrestricted means that no item was restricted at the last successful check.
	wasUnrestricted
)

// all returns decisions for n items when none is restricted.
func (r restriction) all(n int) Decisions {
	if r != wasUnrestricted {
		return nil
	}
	stale := open
	stale.Stale = true
	return slices.Repeat(Decisions{stale}, n)
}

// failed starts a backoff that lasts for Config.Cache. During the backoff, the guard uses stale decisions without
// querying the database.
func (g *Guard) failed() {
	if g.stale > 0 {
		g.backoffUntil.Store(g.now() + int64(g.keep))
	}
}

// backingOff reports whether the guard is backing off after a failed query.
func (g *Guard) backingOff() bool { return g.now() < g.backoffUntil.Load() }

// lastRestricted returns the last known answer to whether any item is restricted. Without a recent answer, it assumes
// that some item is restricted.
func (g *Guard) lastRestricted() restriction {
	if until := g.until.Load(); until > 0 && g.now() < until+int64(g.stale) {
		return wasUnrestricted
	}
	return restricted
}

// Unrestricted reports whether all requests would still be allowed if the database went down now. That is true if a
// check within the last Config.Stale found no restrictions.
func (g *Guard) Unrestricted() bool { return g.lastRestricted() != restricted }

// pollsPerStalePeriod is the number of times that Watch polls during one period of Config.Stale. When an outage begins,
// the last result is thus at most 1/30 of that period old, and stays usable for the rest of the period.
const pollsPerStalePeriod = 30

// Watch polls for restrictions until the context ends, so that an idle guard
// has recent data when an outage begins.
func (g *Guard) Watch(ctx context.Context) {
	if g.listing != nil {
		var lister sync.WaitGroup
		lister.Go(func() { g.keepListed(ctx) })
		defer lister.Wait()
	}
	for g.restricts != nil && g.stale > 0 {
		pause := g.stale / pollsPerStalePeriod
		if _, err := g.restricted(ctx); err != nil || g.backingOff() {
			pause = min(pause, time.Second) // retry soon, before the cached state expires
		}
		if retry.Sleep(ctx, max(g.keep, pause)) != nil {
			return
		}
	}
}

// lastKnown stores the last known decisions for the given indexes in q.out. It returns false if any decision is missing.
func (g *Guard) lastKnown(q *request, at []int) bool {
	l := lookup{factCache: g.facts, view: g.journal.View(), maxAge: g.keep + g.stale, outage: true}
	for _, i := range at {
		d, ok := g.lastDecision(&l, q.pair(i))
		if !ok {
			return false
		}
		d.Stale = true
		q.out[i] = d
	}
	return true
}

func (g *Guard) lastDecision(l *lookup, k key) (Decision, bool) {
	if d, ok := g.decided(&l.view, k, l.maxAge); ok {
		return d, true
	}
	if g.facts != nil {
		g.facts.mu.RLock()
		defer g.facts.mu.RUnlock()
		if v, ok := l.decide(k.viewer, k.item); ok {
			return v.Decision, v.public
		}
	}
	return open, g.listing.open(&l.view, k, l.maxAge)
}

// withStandby runs a query on the primary and, if that is down, on the standby.
func withStandby[S any](ctx context.Context, c *Config, primary, standby S, hasStandby bool, query func(ctx context.Context, s S, isStandby bool) error) error {
	err := c.Do(ctx, func(ctx context.Context) error { return query(ctx, primary, false) })
	if hasStandby && errors.Is(err, likes.ErrUnavailable) {
		return c.StandbyDo(ctx, func(ctx context.Context) error { return query(ctx, standby, true) })
	}
	return err
}

// guarded is a [Source] that queries Config.Source, and falls back to Config.Standby.
type guarded struct{ *Config }

func (g guarded) Facts(ctx context.Context, viewer likes.UserID, items []likes.Item, out []Facts) error {
	return withStandby(ctx, g.Config, g.Source, g.Standby, g.Standby != nil, func(ctx context.Context, s Source, _ bool) error {
		return s.Facts(ctx, viewer, items, out)
	})
}

func (g guarded) Restricts(ctx context.Context) (some bool, err error) {
	err = withStandby(ctx, g.Config, g.Source, g.Standby, g.Standby != nil, func(ctx context.Context, s Source, _ bool) (err error) {
		some, err = s.Restricts(ctx)
		return err
	})
	return some, err
}

// callDirectly calls ask without a circuit breaker.
func callDirectly(ctx context.Context, ask func(context.Context) error) error { return ask(ctx) }
