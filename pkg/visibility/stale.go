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

// restriction says whether anything restricts anybody.
type restriction uint8

const (
	// restricted: something does, or must be assumed to.
	restricted restriction = iota
	// unrestricted: nothing does.
	unrestricted
	// wasUnrestricted: nothing did when it was last known.
	wasUnrestricted
)

// all returns the decisions about n items without a look at any of them.
func (r restriction) all(n int) Decisions {
	if r != wasUnrestricted {
		return nil
	}
	stale := open
	stale.Stale = true
	return slices.Repeat(Decisions{stale}, n)
}

// failed notes that the source did not answer. For as long as a decision is remembered
// it is not asked again by those for whom something stale will do.
func (g *Guard) failed() {
	if g.stale > 0 {
		g.rest.Store(g.now() + int64(g.keep))
	}
}

// resting says that the source was away just now.
func (g *Guard) resting() bool { return g.now() < g.rest.Load() }

// lastRestricted returns what was last known of restrictions. Without that something
// must be assumed to restrict.
func (g *Guard) lastRestricted() restriction {
	if until := g.until.Load(); until > 0 && g.now() < until+int64(g.stale) {
		return wasUnrestricted
	}
	return restricted
}

// Unrestricted says whether everybody would be let in if the source were away now: nothing
// restricted anybody when that was last known, and that is not longer ago than Config.Stale.
func (g *Guard) Unrestricted() bool { return g.lastRestricted() != restricted }

// looksWhileStale is how often Watch looks in Config.Stale: an outage that meets an idle guard
// finds that time shorter by this part.
const looksWhileStale = 30

// Watch keeps it known whether anything restricts anybody, until the context ends. Without it a
// guard that nobody has asked lately has nothing to go on with when its source goes away.
func (g *Guard) Watch(ctx context.Context) {
	if g.listing != nil {
		var lister sync.WaitGroup
		lister.Go(func() { g.keepListed(ctx) })
		defer lister.Wait()
	}
	for g.restricts != nil && g.stale > 0 {
		pause := g.stale / looksWhileStale
		if _, err := g.restricted(ctx); err != nil || g.resting() {
			pause = min(pause, time.Second) // what was known is running out
		}
		if retry.Sleep(ctx, max(g.keep, pause)) != nil {
			return
		}
	}
}

// lastKnown fills in the last known decisions at some positions, and reports whether it found all.
func (g *Guard) lastKnown(q *request, at []int) bool {
	l := lookup{factCache: g.facts, view: g.journal.View(), maxAge: g.keep + g.stale}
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
			return open, v.public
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

// guarded is a configuration's source with its standby.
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

// straight asks without anything around it.
func straight(ctx context.Context, ask func(context.Context) error) error { return ask(ctx) }
