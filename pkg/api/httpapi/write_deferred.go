package httpapi

import (
	"context"
	"errors"
	"slices"

	"likectl/pkg/base/admission"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writerules"
)

// Deferrer durably accepts likes and unlikes while their text ids cannot be looked up.
type Deferrer interface {
	// LikelyKey returns the key that a text id most likely has, or 0 if it cannot tell. Access checks use this key
	// when the real key cannot be looked up.
	LikelyKey(ids.Name) int64
	// Defer stores mutations together with their text ids, and applies them later.
	Defer(ctx context.Context, ms []likes.Mutation, texts ids.Known) error
}

// deferOrFail handles a write whose text ids could not be resolved. It marks the write as deferred if possible, and
// otherwise fails it with err. For a deferred write, the remaining checks use the keys from [Deferrer.LikelyKey].
func (c *call) deferOrFail(w *write, err error) {
	d := c.api.cfg.Deferrer
	if d == nil || w.Op == likes.Add || errors.Is(err, likes.ErrOverloaded) {
		w.result.Err = err
		return
	}
	likely := func(kind ids.Kind, id int64) int64 {
		if !c.names.isHandle(kind, id) {
			return id
		}
		text := c.names.known[kind][id]
		key := d.LikelyKey(ids.Name{Kind: kind, Text: c.names.text.Normalize(text)})
		if c.names.remember(kind, key, text); key == 0 {
			w.result.Err = err
		}
		return key
	}
	w.viewer, w.Edge.Item.ID = likes.UserID(likely(ids.Users, int64(w.viewer))), likes.ItemID(likely(ids.Items, int64(w.Edge.Item.ID)))
	w.Edge.User, w.deferred = w.viewer, true
}

// applyDeferred passes the deferred writes to the [Deferrer]. It does so even if the request timed out while its text
// ids were being looked up.
func (c *call) applyDeferred(ctx context.Context, ws []write) {
	var ms []likes.Mutation
	for _, w := range remaining(ws) {
		if w.deferred {
			ms = append(ms, w.Mutation)
		}
	}
	if len(ms) == 0 || admission.Check(ctx) != nil {
		return
	}
	ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), c.api.cfg.Limits.deadline(ms[0].Arrived))
	defer cancel()
	writer := writerules.Writer{Groups: c.api.cfg.Writer.Groups, Next: func(ctx context.Context, ms []likes.Mutation) []likes.Result {
		err := c.api.cfg.Deferrer.Defer(ctx, ms, c.names.known)
		return slices.Repeat([]likes.Result{{Outcome: likes.Accepted, Err: err}}, len(ms))
	}}
	results := writer.Apply(ctx, ms)
	for _, w := range remaining(ws) {
		if w.deferred {
			w.result, results = results[0], results[1:]
		}
	}
}
