package httpapi

import (
	"context"
	"slices"

	"likectl/pkg/abuse"
	"likectl/pkg/likes"
)

var errOwnItem = &problemError{kind: abuse.ErrRefused, detail: "users cannot give this reaction to their own items; nothing was applied"}

// refuseOwn enforces Config.RefuseOwn. It never refuses an unlike.
func (c *call) refuseOwn(ctx context.Context, ws []write) {
	if len(c.api.cfg.RefuseOwn) == 0 {
		return
	}
	for _, w := range remaining(ws) {
		if w.Op != likes.Set || !slices.Contains(c.api.cfg.RefuseOwn, w.Edge.Counter) {
			continue
		}
		owner, err := c.api.cfg.Guard.Owner(ctx, w.Edge.Item, c.stale)
		if w.result.Err = err; owner != 0 && owner == w.viewer {
			w.result.Err = errOwnItem
		}
	}
}
