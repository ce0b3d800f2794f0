package visibility

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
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
	var listers sync.WaitGroup
	defer listers.Wait()
	for name, l := range map[string]*listing{"list of restrictions": g.listing, "list of blocks": g.blocks} {
		if l != nil {
			listers.Go(func() { g.keepListed(ctx, name, l) })
		}
	}
	job := lifecycle.Job{
		Name:    "check for restrictions",
		Warning: "could not check whether any item is restricted; the last result is used for up to visibility.stale",
		Log:     g.log,
	}
	for g.restricts != nil && g.stale > 0 {
		pause := g.stale / pollsPerStalePeriod
		_, err := g.restricted(ctx)
		if err == nil && g.backingOff() {
			err = lifecycle.ErrSkipped
		}
		job.Report(ctx, err)
		if err != nil {
			pause = min(pause, time.Second) // retry soon, before the cached state expires
		}
		if retry.Sleep(ctx, max(g.keep, pause)) != nil {
			return
		}
	}
}

// duringOutage returns a lookup that also accepts rows that are up to Config.Stale old.
func (g *Guard) duringOutage(l lookup) lookup {
	l.maxAge = g.keep + g.stale
	l.outage = true
	return l
}

// lastKnown stores the last known decisions for the given indexes in q.out. It returns errors as [Check.Decide] does.
func (g *Guard) lastKnown(l lookup, q *request, at []int, cause error) (errs []error) {
	l = g.duringOutage(l)
	for _, i := range at {
		k := q.pair(i)
		var d Decision
		var known bool
		if q.viewer.Unresolved != nil {
			d, known = g.lastPublic(&l, q.viewer.PossibleKeys, k.item)
		} else {
			d, known = g.lastDecision(&l, k)
		}
		if known {
			d.Stale = true
			q.out[i] = d
			continue
		}
		if errs == nil {
			errs = make([]error, len(q.items))
		}
		q.out[i] = Decision{}
		errs[i] = unavailable(cmp.Or(l.fallback.failure(k), cause))
	}
	return errs
}

// LastKnown is the fallback for when Look fails. It returns each item's last known decision. Items without such a
// decision are denied, and the second result holds their indexes.
func (g *Guard) LastKnown(viewer likes.UserID, items []likes.Item) (known Decisions, unknown []int) {
	known = make(Decisions, len(items))
	all := make([]int, len(items))
	for i := range all {
		all[i] = i
	}
	if g.stale == 0 {
		return known, all
	}
	q := request{viewer: Viewer{ID: viewer}, items: items, out: known}
	for i, err := range g.lastKnown(g.Begin(nil).rows, &q, all, likes.ErrUnavailable) {
		if err != nil {
			unknown = append(unknown, i)
		}
	}
	return known, unknown
}

func (g *Guard) lastDecision(l *lookup, k key) (Decision, bool) {
	if d, ok := g.decided(&l.view, k, l.maxAge); ok {
		return d, true
	}
	if g.facts != nil {
		g.facts.mu.RLock()
		r, ok := l.decide(k.viewer, k.item)
		g.facts.mu.RUnlock()
		if ok {
			return r.Decision, r.public
		}
	}
	return g.lastPublic(l, []likes.UserID{k.viewer}, k.item)
}

// lastPublic decides for a viewer who has one of the given keys, and whose blocks are unknown. It reports false unless
// the item is public, and the list of restrictions rules a block out.
func (g *Guard) lastPublic(l *lookup, keys []likes.UserID, item likes.Item) (Decision, bool) {
	list := g.listing.usable(&l.view, l.maxAge)
	blocks := cmp.Or(g.blocks.usable(&l.view, l.maxAge), list)
	if blocks == nil || len(keys) == 0 {
		return Decision{}, false
	}
	if g.facts != nil {
		if row, ok := l.item(item); ok {
			d := Decide(row.Facts, Anonymous, l.cfg.Registered)
			ownerBlocks := hasUser(blocks.Users, row.Owner)
			return d, d.CountsShown && blocks.unblocked(&l.view, keys, item, ownerBlocks)
		}
	}
	if list == nil || g.listing.registered || !l.view.Unchanged(list.Stamp, journal.OfItem(item)) {
		return Decision{}, false
	}
	d := open
	d.Locked = hasItem(list.Locked, item)
	public := d.Locked || !hasItem(list.Items, item)
	ownerBlocks := hasItem(list.Owned, item)
	return d, public && list.unblocked(&l.view, keys, item, ownerBlocks)
}
