package likectl

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"
	"unicode/utf8"

	"likectl/pkg/client"
	"likectl/pkg/likes"
)

// maxViews is how many views the API takes in one request.
const maxViews = 100

// ViewOptions select what [Client.Views] counts. The zero value counts a new view of each item.
type ViewOptions struct {
	// Counter defaults to "views". It may name a configured tally.
	Counter string
	// EventID is a UUID, such as one from [NewEventID]. Each item counts it once, so the call is then safe to repeat.
	EventID string
}

// NewEventID returns an id for [ViewOptions] and [ShareOptions].
func NewEventID() string { return likes.NewEventID(time.Now()).String() }

// Viewed is the outcome for one item of [Client.Views].
type Viewed struct {
	Item Item
	Result
	// Err is set if this item failed. It is [ErrNotFound] if the viewer may not see the item.
	Err error
}

// Views counts a view of each of up to 100 items in one request, and returns their outcomes in order. An item that is
// named twice counts once.
func (c *Client) Views(ctx context.Context, viewer string, items []Item, o ViewOptions) ([]Viewed, error) {
	switch {
	case len(items) == 0:
		return nil, nil
	case len(items) > maxViews:
		return nil, likes.Errorf(ErrInvalid, "%d items, want at most %d; nothing was sent", len(items), maxViews)
	case slices.ContainsFunc(items, func(item Item) bool { return !utf8.ValidString(item.ID) }):
		return nil, likes.Errorf(ErrInvalid, "item_id is not valid UTF-8; nothing was sent")
	}
	o.Counter = cmp.Or(o.Counter, "views")
	o.EventID = cmp.Or(o.EventID, NewEventID())
	viewed, err := sendViews(ctx, c.via(viewer), viewer, items, o)
	if viewer == "" && (err == nil || isRateLimited(err)) {
		c.countBeyondLimit(ctx, viewed, o)
		return viewed, nil
	}
	if err != nil {
		return nil, err
	}
	return viewed, nil
}

func isRateLimited(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Code == "rate_limited"
}

// countBeyondLimit counts the views of a signed-out visitor that a rate limit has refused. Views without a token are
// limited by address, and all visitors share this program's. So the service counts them, once a read without a token has
// shown what a visitor may see.
func (c *Client) countBeyondLimit(ctx context.Context, viewed []Viewed, o ViewOptions) {
	var limited []*Viewed
	for i := range viewed {
		if isRateLimited(viewed[i].Err) {
			limited = append(limited, &viewed[i])
		}
	}

	page, err := c.Reactions(ctx, "", itemsOf(limited), o.Counter)
	if err != nil {
		return // the items keep their refusal
	}
	var visible, hidden []*Viewed
	for i, seen := range page {
		limited[i].Err = seen.Err
		if seen.Err == nil {
			visible = append(visible, limited[i])
		}
		if len(seen.Counts) == 0 {
			hidden = append(hidden, limited[i])
		}
	}
	if len(visible) == 0 {
		return
	}

	counted, _ := sendViews(ctx, c.service, "", itemsOf(visible), o) // each item has the error too
	for i, v := range counted {
		*visible[i] = v
	}
	for _, v := range hidden {
		v.Result = Result{}
	}
}

func itemsOf(viewed []*Viewed) []Item {
	items := make([]Item, len(viewed))
	for i, v := range viewed {
		items[i] = v.Item
	}
	return items
}

// sendViews returns an outcome for each item. If the whole request fails, each has its error.
func sendViews(ctx context.Context, via *client.Client, viewer string, items []Item, o ViewOptions) ([]Viewed, error) {
	batch := fields{"user_id": viewer, "counter": o.Counter, "event_id": o.EventID, "items": items}
	results, err := sendWrites(ctx, via, "views", batch, len(items))
	viewed := make([]Viewed, len(items))
	for i, item := range items {
		viewed[i] = Viewed{Item: item, Err: err}
		if err == nil {
			viewed[i].Result = results[i].result()
			viewed[i].Err = results[i].ofWrite(item)
		}
	}
	return viewed, err
}
