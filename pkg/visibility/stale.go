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

// lastKnown fills in the last known decisions at these positions, all of them or none.
func (g *Guard) lastKnown(viewers []likes.UserID, items []likes.Item, at []int, out Decisions) bool {
	found := make([]Decision, len(at))
	for j, i := range at {
		viewer := viewers[i]
		switch e, ok := g.cache.Get(key{viewer, items[i]}); {
		case ok && g.holds(e, viewer, items[i], g.stale):
			found[j] = e.Decision
		case g.listing.open(viewer, items[i], g.oldest()):
			found[j] = open
		default:
			return false
		}
		found[j].Stale = true
	}
	for j, i := range at {
		out[i] = found[j]
	}
	return true
}

// guarded asks a source through do, and the next one while the first is away.
type guarded struct {
	source Source
	do     func(context.Context, func(context.Context) error) error
	next   Source // nil: nobody
}

var _ Source = guarded{}

// Facts asks for facts.
func (s guarded) Facts(ctx context.Context, viewer likes.UserID, items []likes.Item, out []Facts) error {
	err := s.do(ctx, func(ctx context.Context) error { return s.source.Facts(ctx, viewer, items, out) })
	if s.away(err) {
		return s.next.Facts(ctx, viewer, items, out)
	}
	return err
}

// Restricts asks whether there are restrictions.
func (s guarded) Restricts(ctx context.Context) (some bool, err error) {
	err = s.do(ctx, func(ctx context.Context) (err error) {
		some, err = s.source.Restricts(ctx)
		return err
	})
	if s.away(err) {
		return s.next.Restricts(ctx)
	}
	return some, err
}

func (s guarded) away(err error) bool { return s.next != nil && errors.Is(err, likes.ErrUnavailable) }

// straight asks without anything around it.
func straight(ctx context.Context, ask func(context.Context) error) error { return ask(ctx) }
