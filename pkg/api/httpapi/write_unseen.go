package httpapi

import (
	"cmp"
	"context"
	"errors"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// This file has the steps of [call.write] for unlikes of items that their users may not see.

var errNotWithdrawn = likes.Errorf(likes.ErrUnavailable, "the like cannot be withdrawn now; nothing was applied")

// followMerges redirects the unlike of a merged item to the item that has the like. It refuses the unlike during the
// merge, which may have read the like already and would write it again.
func (c *call) followMerges(ctx context.Context, ws []write) {
	var items []likes.Item
	for i := range ws {
		if ws[i].unseen {
			items = append(items, ws[i].Edge.Item)
		}
	}
	if len(items) == 0 || c.api.cfg.MergeTargets == nil {
		return
	}
	targets, err := c.api.cfg.MergeTargets(ctx, items)
	for i := range ws {
		switch into, merged := targets[ws[i].Edge.Item]; {
		case !ws[i].unseen:
		case err != nil || merged && into == likes.Item{}:
			ws[i].result.Err = cmp.Or(err, errNotWithdrawn)
		case merged:
			ws[i].Edge.Item = into
		}
	}
}

// redirectUnknownItems turns each unseen unlike whose item has no stored text id into an unlike of [ids.UnknownItem]. It then
// takes as long as the unlike of a hidden item, and fails when that would, without storing the client's id. The lookup
// bypasses the cache, because another instance may just have stored the id.
func (c *call) redirectUnknownItems(ctx context.Context, ws []write) {
	var unknown []*write
	var items []likes.Item
	for _, w := range remaining(ws) {
		if w.unseen && c.isNewItem(w.Edge.Item) {
			unknown = append(unknown, w)
			items = append(items, w.Edge.Item)
		}
	}
	if len(items) == 0 {
		return
	}

	err := c.resolve(ctx, ids.Fresh, nil, items)
	for i, w := range unknown {
		w.Edge.Item = items[i]
		if c.isNewItem(items[i]) {
			w.Edge.Item.ID = likes.ItemID(c.names.handle(ids.Items, ids.UnknownItem))
			w.result.Err = err
		}
	}
}

// concealUnseen gives the same result to all unseen unlikes that leave no like behind, whether or not there was anything to
// write. Otherwise the result would show whether the item exists. It is Accepted during an outage, and else Changed. That
// includes an unlike that is in the log without its read, because the response says nothing about the item anyway.
func (c *call) concealUnseen(ws []write) {
	for i := range ws {
		r := &ws[i].result
		spooled := r.Outcome == likes.Accepted && !r.Logged
		failed := r.Err != nil && !errors.Is(r.Err, likes.ErrErased)
		switch {
		case !ws[i].unseen || failed:
		case spooled || c.api.cfg.Health.spools():
			*r = likes.Result{Outcome: likes.Accepted}
		default:
			*r = likes.Result{Outcome: likes.Changed}
		}
	}
}
