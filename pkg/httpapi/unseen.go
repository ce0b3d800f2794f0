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

// skipUnknownItems drops each unseen unlike whose item has no stored text id, and therefore no likes. It bypasses the
// cache, because another instance may just have stored the id.
func (c *call) skipUnknownItems(ctx context.Context, ws []write) {
	var unknown []*write
	var items []likes.Item
	for i := range ws {
		if w := &ws[i]; w.unseen && w.result.Err == nil && c.isNewItem(w.Edge.Item) {
			unknown, items = append(unknown, w), append(items, w.Edge.Item)
		}
	}
	if len(items) == 0 {
		return
	}
	err := c.resolve(ctx, ids.Fresh, nil, items)
	for i, w := range unknown {
		if w.Edge.Item = items[i]; c.isNewItem(items[i]) {
			w.result.Err = cmp.Or(err, likes.ErrNotFound)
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
		switch {
		case !ws[i].unseen || r.Err != nil && !errors.Is(r.Err, likes.ErrNotFound) && !errors.Is(r.Err, likes.ErrErased):
		case spooled || c.api.cfg.Health.spools():
			*r = likes.Result{Outcome: likes.Accepted}
		default:
			*r = likes.Result{Outcome: likes.Changed}
		}
	}
}
