package httpapi

import (
	"context"

	"likectl/pkg/access/abuse"
	"likectl/pkg/access/auth"
	"likectl/pkg/base/admission"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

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

// stands reports whether no step has refused the write.
func (w write) stands() bool { return w.result.Err == nil }

// checkAndApply takes the steps that follow the rate limits.
func (c *call) checkAndApply(ctx context.Context, ws []write, device abuse.Device, batch bool) {
	// Check access before abuse. Otherwise an abuse error would reveal that a private item exists.
	if len(ws) == 1 || ws[0].Op == likes.Add { // events have one viewer
		c.checkAccess(ctx, ws)
	} else {
		c.checkAccessOfBatch(ctx, ws)
	}
	c.checkAbuse(ctx, ws, device, batch)
	c.limitNewItems(ctx, ws)

	c.followMerges(ctx, ws)
	c.redirectUnknownItems(ctx, ws)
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

func (c *call) isNewUser(u likes.UserID) bool { return c.names.isHandle(ids.Users, int64(u)) }
func (c *call) isNewItem(i likes.Item) bool   { return c.names.isHandle(ids.Items, int64(i.ID)) }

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
	c.takeEach(ctx, c.api.cfg.Rates.NewItem, ws, c.limitsNewItem)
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
	results := c.writerFor(ms).Apply(ctx, ms)
	for _, w := range remaining(ws) {
		if !w.deferred {
			w.result, results = results[0], results[1:]
		}
	}
}
