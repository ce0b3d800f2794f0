package httpapi

import (
	"context"

	"likectl/pkg/abuse"
	"likectl/pkg/admission"
	"likectl/pkg/auth"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/visibility"
)

var errLocked = &problemError{kind: abuse.ErrRefused, detail: "the item is locked and takes no new reactions; nothing was applied"}

// write holds one mutation of a request, and its state while it is checked and applied.
type write struct {
	likes.Mutation
	// viewer is the user who must be allowed to see the item. For a like, that is the user who likes it.
	viewer       likes.UserID
	countsHidden bool
	// unseen marks an unlike of an item that its user may not see. It is applied, but the response says nothing about the item.
	unseen bool
	// deferred is true if the write must be applied later, because its text ids cannot be looked up now.
	deferred bool
	// result holds an error once any step of [call.write] has refused this write. Later steps then skip the write.
	result likes.Result
}

// write checks and applies a request's mutations, and stores each result in ws. Each mutation succeeds or fails on its own.
func (c *call) write(ctx context.Context, ws []write, device abuse.Device, batch bool) {
	ctx = c.limitRate(ctx, ws)
	ctx = c.lookUpIDs(ctx, ws)
	c.checkVisibility(ctx, ws)
	// Check visibility before abuse. Otherwise an abuse error would reveal that a private item exists.
	c.refuseOwn(ctx, ws)
	c.checkAbuse(ctx, ws, device, batch)
	c.limitNewItems(ctx, ws)
	c.followMerges(ctx, ws)
	c.skipUnknownItems(ctx, ws)
	c.createIDs(ctx, ws) // last, so that a refused write stores nothing
	c.apply(ctx, ws)
	c.applyDeferred(ctx, ws)
	if err := admission.Check(ctx); err != nil { // a postponed limit comes before every other result
		ws[0].result = likes.Result{Err: err}
	}
	c.api.addStartingTotalsToResults(ctx, ws)
	c.concealUnseen(ws)
}

// writeOne is like [call.write], for a single mutation.
func (c *call) writeOne(ctx context.Context, m likes.Mutation, viewer likes.UserID, device abuse.Device) write {
	c.only[0] = write{Mutation: m, viewer: viewer}
	c.write(ctx, c.only[:], device, false)
	return c.only[0]
}

// remaining yields the writes that no step has refused, numbered from 0.
func remaining(ws []write) func(yield func(int, *write) bool) {
	return func(yield func(int, *write) bool) {
		for i, n := 0, 0; i < len(ws); i++ {
			if ws[i].result.Err == nil {
				if !yield(n, &ws[i]) {
					return
				}
				n++
			}
		}
	}
}

func viewersAndItems(ws []write) ([]likes.UserID, []likes.Item) {
	viewers, items := make([]likes.UserID, 0, len(ws)), make([]likes.Item, 0, len(ws))
	for _, w := range remaining(ws) {
		viewers, items = append(viewers, w.viewer), append(items, w.Edge.Item)
	}
	return viewers, items
}

// lookUpIDs resolves existing text ids to keys, if a later step needs them. The returned context has the record of a single item.
func (c *call) lookUpIDs(ctx context.Context, ws []write) context.Context {
	guard, first := c.api.cfg.Guard, &ws[0]
	needed := !guard.Open() || c.api.cfg.Abuse != nil || first.Edge.Counter == likes.Shares || c.limitsNewItem(first)
	if !needed || !c.names.text.Any() {
		return ctx
	}
	viewers, items := viewersAndItems(ws)
	if len(items) == 1 {
		ctx = c.api.cfg.Preload.Find(ctx, &c.found, &c.names.known, viewers[0], items, nil)
	}
	err := c.resolve(ctx, c.lookupMode(), viewers, items)
	for i, w := range remaining(ws) {
		if w.viewer, w.Edge.Item = viewers[i], items[i]; err == nil {
			continue
		}
		userMatters := w.Op != likes.Add || w.Edge.Counter == likes.Shares || !guard.Open() && !guard.Unrestricted()
		if c.isNewItem(w.Edge.Item) || userMatters && c.isNewUser(w.viewer) {
			c.deferOrFail(w, err)
		}
	}
	return ctx
}

func (c *call) isNewUser(u likes.UserID) bool { return c.names.isHandle(ids.Users, int64(u)) }
func (c *call) isNewItem(i likes.Item) bool   { return c.names.isHandle(ids.Items, int64(i.ID)) }

// checkVisibility refuses writes to items that their viewers cannot see, except for unlikes. It also refuses new
// reactions to locked items.
func (c *call) checkVisibility(ctx context.Context, ws []write) {
	guard := c.api.cfg.Guard
	if guard.Open() {
		return
	}
	if w := &ws[0]; len(ws) == 1 && w.result.Err == nil {
		d, err := guard.One(ctx, w.viewer, w.Edge.Item)
		if w.result.Err = err; err == nil {
			c.enforce(w, d)
		}
		return
	}
	viewers, items := viewersAndItems(ws)
	if len(items) == 0 {
		return
	}
	decisions, err := guard.LookEach(ctx, viewers, items)
	for i, w := range remaining(ws) {
		var d visibility.Decision
		if err == nil {
			d = decisions.At(i)
		} else if last, unknown := guard.LastKnown(viewers[i], items[i:i+1]); len(unknown) == 0 {
			d = last.At(0)
		} else {
			w.result.Err = err
			continue
		}
		c.enforce(w, d)
	}
}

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

// checkAbuse applies the abuse rules to likes and saves. It never refuses an unlike.
func (c *call) checkAbuse(ctx context.Context, ws []write, device abuse.Device, batch bool) {
	guard, owners := c.api.cfg.Abuse, c.api.cfg.OwnerOf
	if guard == nil || batch && !guard.Batch() {
		return
	}
	if !batch {
		if w := &ws[0]; w.result.Err == nil && w.Op == likes.Set {
			w.result.Err = abuseProblem(guard.Check(ctx, c.attempt(w, device), owners))
		}
		return
	}
	var attempts []abuse.Attempt
	for _, w := range remaining(ws) {
		if w.Op == likes.Set {
			attempts = append(attempts, c.attempt(w, device))
		}
	}
	errs := guard.CheckBatch(ctx, attempts, owners)
	for _, w := range remaining(ws) {
		if w.Op == likes.Set {
			w.result.Err, errs = abuseProblem(errs[0]), errs[1:]
		}
	}
}

// limitNewItems rate-limits the views and shares that would store a new text id. Views need no token, so anyone could
// otherwise fill the store with invented ids.
func (c *call) limitNewItems(ctx context.Context, ws []write) {
	for _, w := range remaining(ws) {
		if c.limitsNewItem(w) {
			w.result.Err = c.takeCaller(ctx, c.api.cfg.Rates.NewItem)
		}
	}
}

func (c *call) limitsNewItem(w *write) bool {
	return w.Op == likes.Add && c.api.cfg.Rates.NewItem != nil && c.caller.Scope < auth.Service && c.isNewItem(w.Edge.Item)
}

// createIDs creates keys for new text ids. It creates no key for the user of a view or share, because that user is not stored.
func (c *call) createIDs(ctx context.Context, ws []write) {
	if !c.names.text.Any() {
		return
	}
	users, items := viewersAndItems(ws)
	for i, w := range remaining(ws) {
		if w.Op == likes.Add && (w.viewer < 0 || c.isNewUser(w.viewer)) {
			users[i] = 0
		}
	}
	err := c.resolve(ctx, ids.Create, users, items)
	for i, w := range remaining(ws) {
		if w.Edge.User, w.Edge.Item = users[i], items[i]; c.isNewUser(users[i]) || c.isNewItem(items[i]) {
			c.deferOrFail(w, err)
		}
	}
}

func (c *call) apply(ctx context.Context, ws []write) {
	ms := make([]likes.Mutation, 0, len(ws))
	for _, w := range remaining(ws) {
		if !w.deferred {
			ms = append(ms, w.Mutation)
		}
	}
	if len(ms) == 0 {
		return
	}
	results := c.api.cfg.Writer.Apply(ctx, ms)
	for _, w := range remaining(ws) {
		if !w.deferred {
			w.result, results = results[0], results[1:]
		}
	}
}
