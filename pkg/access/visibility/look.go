package visibility

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
)

// Decisions holds one decision per item. It is nil if nothing is restricted.
type Decisions []Decision

// At returns the decision for item i.
func (ds Decisions) At(i int) Decision {
	if ds == nil {
		return open
	}
	return ds[i]
}

// One returns the viewer's access to a single item. Any error is ErrUnavailable.
func (g *Guard) One(ctx context.Context, viewer likes.UserID, item likes.Item) (Decision, error) {
	if g.Open() {
		return open, nil
	}
	ds, err := g.Look(ctx, viewer, []likes.Item{item})
	if err != nil {
		return Decision{}, err
	}
	return ds.At(0), nil
}

// Look returns the viewer's access to each item. Any error is ErrUnavailable.
func (g *Guard) Look(ctx context.Context, viewer likes.UserID, items []likes.Item) (Decisions, error) {
	return g.lookAtAll(ctx, request{viewer: Viewer{ID: viewer}, items: items})
}

// LookEach returns the access of viewers[i] to items[i], for each i. Any error is ErrUnavailable.
func (g *Guard) LookEach(ctx context.Context, viewers []likes.UserID, items []likes.Item) (Decisions, error) {
	return g.lookAtAll(ctx, request{viewers: viewers, items: items})
}

// request holds the items to check, with either a single viewer or one viewer per item.
type request struct {
	viewer  Viewer
	viewers []likes.UserID
	items   []likes.Item
	out     Decisions
}

func (q *request) pair(i int) key {
	if q.viewers != nil {
		return key{q.viewers[i], q.items[i]}
	}
	return key{q.viewer.ID, q.items[i]}
}

// lookAtAll fails unless every item can be decided.
func (g *Guard) lookAtAll(ctx context.Context, q request) (Decisions, error) {
	check := g.Begin(nil)
	decisions, errs := g.look(ctx, &check.rows, q)
	if errs != nil {
		return nil, cmp.Or(errs...)
	}
	return decisions, nil
}

// look decides each item from memory, else from the source, else from what was last known. See [Check.Decide].
func (g *Guard) look(ctx context.Context, l *lookup, q request) (Decisions, []error) {
	state, err := g.restricted(ctx)
	if state != restricted {
		return state.all(len(q.items)), nil
	}

	q.out = make(Decisions, len(q.items))
	missing := make([]int, 0, 64) // large enough to keep a typical page on the stack
	for i := range q.items {
		missing = append(missing, i)
	}
	if q.viewer.Unresolved != nil && !g.external {
		return q.out, g.lastKnown(*l, &q, missing, q.viewer.Unresolved)
	}

	missing = g.fromMemory(l, &q, missing)
	if len(missing) == 0 {
		return q.out, nil
	}

	// After a recent failure, query the source only if the last known decisions are not enough.
	if g.backingOff() {
		errs := g.lastKnown(*l, &q, missing, likes.ErrUnavailable)
		if errs == nil {
			return q.out, nil
		}
	}
	if err == nil {
		missing, err = g.fromSource(ctx, l, &q, missing)
		if err != nil && ctx.Err() == nil { // a cancelled request does not mean that the database is down
			g.failed()
		}
	}
	return q.out, g.lastKnown(*l, &q, missing, err)
}

// fromSource is like fromMemory, but reads what is not cached. It does not ask again for rows whose read has just failed.
func (g *Guard) fromSource(ctx context.Context, l *lookup, q *request, missing []int) ([]int, error) {
	for len(missing) > 0 && len(l.wanted) > 0 {
		if err := l.fetch(ctx); err != nil {
			return missing, err
		}
		missing = g.fromMemory(l, q, missing)
	}
	var failed, uncacheable []int
	for _, i := range missing {
		if l.fallback.failure(q.pair(i)) != nil {
			failed = append(failed, i)
		} else {
			uncacheable = append(uncacheable, i)
		}
	}
	if len(uncacheable) > 0 {
		if err := g.askByViewer(ctx, *q, uncacheable); err != nil {
			return missing, err
		}
	}
	return failed, nil
}

// fromMemory decides the items of q at the given indexes, using only cached data. It returns the indexes that it
// could not decide.
func (g *Guard) fromMemory(l *lookup, q *request, at []int) []int {
	if g.facts != nil {
		g.facts.mu.RLock()
		defer g.facts.mu.RUnlock()
	}
	return slices.DeleteFunc(at, func(i int) (ok bool) {
		k := q.pair(i)
		if g.facts != nil {
			if v, ok := l.decide(k.viewer, k.item); ok {
				// Cache the decision too. During an outage, access to a restricted item requires an earlier decision.
				q.out[i] = v.Decision
				if !v.public && !v.Stale {
					stamp := l.view.Stamp
					stamp.At -= v.age
					g.cache.Add(k, entry{v.Decision, stamp})
				}
				return true
			}
		}
		q.out[i], ok = g.decided(&l.view, k, l.maxAge)
		return ok
	})
}

// decided returns the cached decision for a viewer and an item.
func (g *Guard) decided(v *journal.View, k key, maxAge time.Duration) (Decision, bool) {
	if e, ok := g.cache.Get(k); ok && k.unchanged(v, e.Stamp) && v.At-e.At < maxAge {
		return e.Decision, true
	}
	return Decision{}, false
}

// parallel is the maximum number of concurrent queries in askByViewer.
const parallel = 4

// askByViewer decides the items of q at the given indexes, and caches the decisions. It queries the database or the
// external authorizer separately for each viewer.
func (g *Guard) askByViewer(ctx context.Context, q request, at []int) error {
	positions := map[likes.UserID][]int{}
	for _, i := range at {
		viewer := q.pair(i).viewer
		positions[viewer] = append(positions[viewer], i)
	}
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(parallel)
	for viewer, all := range positions {
		for part := range slices.Chunk(all, likes.MaxRead) {
			calls.Go(func() error {
				items := make([]likes.Item, len(part))
				found := make([]Decision, len(part))
				for j, i := range part {
					items[j] = q.items[i]
				}
				stamp := g.journal.View().Stamp
				if err := g.ask(ctx, viewer, items, found); err != nil {
					return err
				}
				for j, i := range part {
					q.out[i] = found[j]
					g.cache.Add(q.pair(i), entry{found[j], stamp})
				}
				return nil
			})
		}
	}
	return calls.Wait()
}
