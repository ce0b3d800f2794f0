package httpapi

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"likectl/pkg/access/abuse"
	"likectl/pkg/access/visibility"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// maxViews is the maximum number of items in POST /v1/views.
const maxViews = 100

// views answers POST /v1/views. Each item gets the mutation of a single view, so the two routes deduplicate each other's
// events.
func (a *API) views(ctx context.Context, c *call) error {
	body, err := c.decoder().params(viewsShape)
	if err != nil {
		return err
	}
	viewer, err := c.viewer(body.user)
	if err != nil {
		return err
	}
	minted := body.event == likes.EventID{}
	if minted {
		body.event = likes.NewEventID(time.Now())
	}
	items := unique(slices.Clone(body.items))
	ws := make([]write, len(items))
	for i, item := range items {
		edge := likes.Edge{Counter: cmp.Or(body.counter, likes.Views), Item: item, User: max(viewer, visibility.Anonymous)}
		ws[i] = write{Mutation: likes.Mutation{Op: likes.Add, Edge: edge, Event: body.event}, viewer: viewer}
		if c.isNewItem(item) { // the decoder lets an id pass that is too long
			ws[i].result.Err = ids.Check(c.names.known[ids.Items][int64(item.ID)])
		}
	}
	c.write(ctx, ws, abuse.Device{}, false)

	var failed failures
	for i := range ws {
		r := &ws[i].result
		if r.Err != nil && minted {
			r.Err = withEventID(r.Err, body.event)
		}
		failed.add(r.Err)
	}
	if allRateLimited(ws) {
		return failed.first
	}
	c.out = a.appendViews(c.out, body.items, items, ws)
	return failed.of(ctx, c, len(ws))
}

func allRateLimited(ws []write) bool {
	for i := range ws {
		if !errors.Is(ws[i].result.Err, errRate) {
			return false
		}
	}
	return true
}

// appendViews appends a result for each of the named items. ws has the writes of the distinct ones, in their order.
func (a *API) appendViews(b []byte, named, distinct []likes.Item, ws []write) []byte {
	b = append(b, `{"results":[`...)
	for _, item := range named {
		w := &ws[slices.Index(distinct, item)]
		if w.result.Err != nil {
			b = appendJSON(separate(b), entryErrorOf(w.result.Err))
			continue
		}
		b = a.appendAdded(separate(b), w.result, !w.countsHidden)
		if w.result.Outcome == likes.Changed {
			w.result.Outcome = likes.Unchanged // for an item that is named again
		}
	}
	return append(b, "]}"...)
}
