package likectl

import (
	"context"
	"net/http"
)

// Result is the outcome of a write.
type Result struct {
	// Count is the item's count after the write, if HasCount is set. There is none if the counts are hidden from the
	// user, or if the write was accepted during an outage and will be applied later.
	Count    int64
	HasCount bool
	// Superseded means that the write has waited, and lost to a later, opposite click of the same user.
	Superseded bool
}

// Like adds a user's like to an item.
func (c *Client) Like(ctx context.Context, user string, item Item) (Result, error) {
	return c.React(ctx, user, item, "likes")
}

// Unlike removes a user's like from an item.
func (c *Client) Unlike(ctx context.Context, user string, item Item) (Result, error) {
	return c.Unreact(ctx, user, item, "likes")
}

// React is [Client.Like] for another counter, such as "saves". It removes the user's other reactions of the same group.
func (c *Client) React(ctx context.Context, user string, item Item, counter string) (Result, error) {
	return c.write(ctx, http.MethodPost, user, item, counter)
}

// Unreact is [Client.Unlike] for another counter.
func (c *Client) Unreact(ctx context.Context, user string, item Item, counter string) (Result, error) {
	return c.write(ctx, http.MethodDelete, user, item, counter)
}

// View counts a view of an item that the viewer may see. Each call counts again. For a page of items, use [Client.Views].
func (c *Client) View(ctx context.Context, viewer string, item Item) error {
	err := c.read(ctx, viewer, http.MethodPost, "view", fields{}.with(item), nil)
	if viewer != "" || !isRateLimited(err) {
		return err
	}
	viewed := []Viewed{{Item: item, Err: err}}
	c.countBeyondLimit(ctx, viewed, ViewOptions{Counter: "views", EventID: NewEventID()})
	return viewed[0].Err
}

// ShareOptions identify a share. The zero value counts a new one.
type ShareOptions struct {
	// EventID is a UUID, such as one from [NewEventID]. The item counts it once, so the call is then safe to repeat.
	EventID string
}

// Share counts a user's share of an item that they may see.
func (c *Client) Share(ctx context.Context, user string, item Item, o ShareOptions) (Result, error) {
	if user == "" { // the service itself could share a private item
		return Result{}, errNoUser
	}
	var response written
	err := c.call(ctx, http.MethodPost, "share", fields{"user_id": user, "event_id": o.EventID}.with(item), &response)
	return response.result(), err
}

func (c *Client) write(ctx context.Context, method, user string, item Item, counter string) (Result, error) {
	path, body, err := fields{"user_id": user, "counter": counter}.with(item).encode(method, "like")
	if err != nil {
		return Result{}, err
	}
	var response struct {
		written
		Status string
	}
	tokens, err := c.service.DoVersioned(ctx, method, path, body, &response)
	if err != nil {
		return Result{}, classify(err)
	}
	if response.Status == "accepted" {
		c.versions.addAccepted(user, item, tokens)
	} else {
		c.versions.add(user, item, tokens)
	}

	result := response.result()
	result.Superseded = response.Status == "superseded"
	return result, nil
}

// written is the response to a write.
type written struct{ Count *int64 }

func (w written) result() Result {
	if w.Count == nil {
		return Result{}
	}
	return Result{Count: *w.Count, HasCount: true}
}
