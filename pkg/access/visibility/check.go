package visibility

import (
	"context"

	"likectl/pkg/base/cache/records"
	"likectl/pkg/likes"
)

// Check decides the items of one page. It judges the age of cached rows by the time at which it began, so no row
// expires while the caller reads the lacking ones.
type Check struct {
	guard *Guard
	rows  lookup
}

// Viewer is the user for whom a [Check] decides.
type Viewer struct {
	ID likes.UserID
	// Unresolved is the error of looking up the viewer's text id. The viewer then gets only public items, and only if no
	// block can apply to any of PossibleKeys.
	Unresolved   error
	PossibleKeys []likes.UserID
}

// Begin starts a check over the records that a request has looked up, which may be nil.
func (g *Guard) Begin(copies *records.Page) Check {
	if g == nil {
		return Check{}
	}
	return Check{guard: g, rows: lookup{factCache: g.facts, page: copies, view: g.journal.View(), maxAge: g.keep}}
}

func (c *Check) needsRows() bool { return c.rows.factCache != nil && c.guard.until.Load() <= 0 }

// LacksItem reports whether an item's row has to be read.
func (c *Check) LacksItem(item likes.Item) bool {
	if !c.needsRows() {
		return false
	}
	_, cached := c.rows.cachedItem(item)
	return !cached
}

// LacksTies reports whether a viewer's blocks and follows have to be read. It leaves them to Decide while instances
// share them, since another one may have read them.
func (c *Check) LacksTies(viewer likes.UserID) (blocks, follows bool) {
	if !c.needsRows() || viewer <= 0 || c.rows.cfg.Sharing.on() {
		return false, false
	}
	c.rows.mu.RLock()
	defer c.rows.mu.RUnlock()
	_, hasBlocks := c.rows.cachedTies(subject{user: viewer})
	_, hasFollows := c.rows.cachedTies(subject{user: viewer, follows: true})
	return !hasBlocks, !hasFollows
}

// Decide returns the viewer's access to each item. It reads only what is neither cached nor in the fallback. An item that
// cannot be decided is denied, and has an ErrUnavailable in errs. If there is no such item, errs is nil.
func (c *Check) Decide(ctx context.Context, viewer Viewer, items []likes.Item, fallback Fallback) (_ Decisions, errs []error) {
	c.rows.fallback = fallback
	return c.guard.look(ctx, &c.rows, request{viewer: viewer, items: items})
}

// CachedBlocks sets out[i] if the viewer blocks users[i] or is blocked by that user. It returns false unless the viewer's
// blocks are cached and current.
func (c *Check) CachedBlocks(viewer likes.UserID, users []likes.UserID, out []bool) bool {
	if !c.needsRows() {
		return false
	}
	c.rows.mu.RLock()
	defer c.rows.mu.RUnlock()

	of := subject{user: viewer}
	blocks, cached := c.rows.cachedTies(of)
	if !cached || blocks.tooMany {
		return false
	}
	for i, user := range users {
		out[i] = c.rows.has(&blocks, of, itemKey{0, int64(user)})
	}
	return true
}

// Owner returns the owner of an item, or 0. It needs Config.Rows. Call it after a decision about the item, which has
// refreshed the cached row. If that decision was stale, Owner does not query the database, and returns 0 for an item
// that is not cached.
func (g *Guard) Owner(ctx context.Context, item likes.Item, stale bool) (likes.UserID, error) {
	c := g.Begin(nil)
	return c.Owner(ctx, item, stale)
}

// Owner is like [Guard.Owner], and also knows the rows that a replica has given for this page.
func (c *Check) Owner(ctx context.Context, item likes.Item, stale bool) (likes.UserID, error) {
	if c.guard.Open() || c.rows.factCache == nil {
		return 0, nil
	}
	l := c.rows
	if stale {
		l = c.guard.duringOutage(l)
	}
	f, known := l.item(item)
	if known || stale {
		return f.Owner, nil
	}
	if err := l.fetch(ctx); err != nil {
		return 0, unavailable(err)
	}
	return l.fetched[subject{item: item}].item.Owner, nil
}
