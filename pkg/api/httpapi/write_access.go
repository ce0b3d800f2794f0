package httpapi

import (
	"cmp"
	"context"
	"slices"

	"likectl/pkg/access/abuse"
	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/serving/page"
)

var errLocked = &problemError{kind: abuse.ErrRefused, detail: "the item is locked and takes no new reactions; nothing was applied"}

var errOwnItem = &problemError{kind: abuse.ErrRefused, detail: "users cannot give this reaction to their own items; nothing was applied"}

// needsKeys reports whether a check needs the keys of a write's existing text ids.
func (c *call) needsKeys(w *write) bool {
	cfg := &c.api.cfg
	return c.names.text.Any() && (!cfg.Guard.Open() || cfg.Abuse != nil || w.Edge.Counter == likes.Shares || c.limitsNewItem(w))
}

// storesUser reports whether the write depends on its user's key. A view does not.
func (w *write) storesUser() bool { return w.Op != likes.Add || w.Edge.Counter == likes.Shares }

// checkAccess resolves the existing text ids of one user's writes, and refuses each unless the user may react to its item.
// It reads all items as one page.
func (c *call) checkAccess(ctx context.Context, ws []write) {
	if c.api.cfg.Guard.Open() && !c.needsKeys(&ws[0]) {
		return
	}
	items := make([]likes.Item, 0, len(ws))
	for _, w := range remaining(ws) {
		items = append(items, w.Edge.Item)
	}
	if len(items) == 0 {
		return
	}
	p := c.read(ctx, page.Request{Viewer: ws[0].viewer, Items: items})
	for i, w := range remaining(ws) {
		c.checkByPage(ctx, w, p, i)
	}
}

// checkByPage checks a write by its item's place on a page.
func (c *call) checkByPage(ctx context.Context, w *write, p *page.Page, at int) {
	item := &p.Items[at]
	w.viewer = likes.UserID(p.Viewer.Key())
	w.Edge.Item.ID = likes.ItemID(item.ID.Key())
	unresolved := item.ID.Err
	if w.storesUser() {
		unresolved = cmp.Or(unresolved, p.Viewer.Err)
	}
	if unresolved != nil {
		c.deferOrFail(w, unresolved)
	}
	switch {
	case w.result.Err != nil:
	case w.deferred && (item.ID.Err != nil || item.Undecided != nil):
		c.checkByLikelyKeys(ctx, w)
	case item.Undecided != nil:
		w.result.Err = item.Undecided
	default:
		c.enforce(w, item.Decision)
		c.refuseOwn(w, func() (likes.UserID, error) { return p.Owner(ctx, at) })
	}
}

// checkByLikelyKeys checks a deferred write that its page could not decide.
func (c *call) checkByLikelyKeys(ctx context.Context, w *write) {
	guard := c.api.cfg.Guard
	d, err := guard.One(ctx, w.viewer, w.Edge.Item)
	if err != nil {
		w.result.Err = err
		return
	}
	c.enforce(w, d)
	c.refuseOwn(w, func() (likes.UserID, error) { return guard.Owner(ctx, w.Edge.Item, c.stale) })
}

// checkAccessOfBatch is like checkAccess, for the writes of many users.
func (c *call) checkAccessOfBatch(ctx context.Context, ws []write) {
	if c.needsKeys(&ws[0]) {
		c.resolveBatch(ctx, ws)
	}
	guard := c.api.cfg.Guard
	if guard.Open() {
		return
	}
	viewers, items := viewersAndItems(ws)
	if len(items) == 0 {
		return
	}
	decisions, err := guard.LookEach(ctx, viewers, items)
	for i, w := range remaining(ws) {
		d := decisions.At(i)
		if err != nil {
			last, unknown := guard.LastKnown(viewers[i], items[i:i+1])
			if len(unknown) > 0 {
				w.result.Err = err
				continue
			}
			d = last.At(0)
		}
		c.enforce(w, d)
		c.refuseOwn(w, func() (likes.UserID, error) { return guard.Owner(ctx, w.Edge.Item, c.stale) })
	}
}

func (c *call) resolveBatch(ctx context.Context, ws []write) {
	viewers, items := viewersAndItems(ws)
	err := c.resolve(ctx, c.lookupMode(), viewers, items)
	for i, w := range remaining(ws) {
		w.viewer = viewers[i]
		w.Edge.Item = items[i]
		if err == nil {
			continue
		}
		lacksUser := c.isNewUser(w.viewer) && (w.storesUser() || c.api.viewerMatters())
		if lacksUser || c.isNewItem(w.Edge.Item) {
			c.deferOrFail(w, err)
		}
	}
}

// enforce refuses a write to an item that its user cannot see, except for an unlike. It also refuses new reactions to a
// locked item.
func (c *call) enforce(w *write, d visibility.Decision) {
	c.stale, w.countsHidden = c.stale || d.Stale, !d.CountsShown
	switch {
	case d.Locked && w.Op == likes.Set:
		w.result.Err = errLocked
	case d.Visible:
	case w.Op == likes.Clear:
		w.unseen = true
	default:
		w.result.Err = likes.ErrNotFound
	}
}

// refuseOwn enforces Config.RefuseOwn. It never refuses an unlike.
func (c *call) refuseOwn(w *write, ownerOfItem func() (likes.UserID, error)) {
	if w.result.Err != nil || w.Op != likes.Set || !slices.Contains(c.api.cfg.RefuseOwn, w.Edge.Counter) {
		return
	}
	owner, err := ownerOfItem()
	w.result.Err = err
	if owner != 0 && owner == w.viewer {
		w.result.Err = errOwnItem
	}
}
