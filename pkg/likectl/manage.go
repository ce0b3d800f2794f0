package likectl

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
)

// ItemSettings decide who may see an item. Empty fields keep their value.
type ItemSettings struct {
	Owner string
	// Visibility is "public", "followers" or "private".
	Visibility string
	// State is "live", "hidden" or "deleted".
	State string
	// Counts is "shown", or "hidden" from all but the owner.
	Counts string
	// Topic is the item's category, thread or community, for [TopOptions].
	Topic string
	// Locked, if true, keeps the item visible and refuses new likes, saves and reactions with [ErrInvalid].
	Locked *bool
}

func (s ItemSettings) fields() fields {
	f := fields{"owner_id": s.Owner, "visibility": s.Visibility, "state": s.State, "counts": s.Counts, "topic": s.Topic}
	if s.Locked != nil {
		f["locked"] = *s.Locked
	}
	return f
}

// SetItem changes an item's settings. An item without settings is public and has no owner.
func (c *Client) SetItem(ctx context.Context, item Item, s ItemSettings) error {
	return c.call(ctx, http.MethodPut, "items", s.fields().with(item), nil)
}

// RemoveTopic takes an item out of its topic.
func (c *Client) RemoveTopic(ctx context.Context, item Item) error {
	return c.call(ctx, http.MethodPut, "items", fields{"topic": new("")}.with(item), nil) // a plain "" would be omitted
}

// DeleteItem hides an item from everyone. Its likes stay, and the state "live" restores it.
func (c *Client) DeleteItem(ctx context.Context, item Item) error {
	return c.call(ctx, http.MethodDelete, "items", fields{}.with(item), nil)
}

// Block hides the blocker's items from the blocked user.
func (c *Client) Block(ctx context.Context, blocker, blocked string) error {
	return c.call(ctx, http.MethodPut, "blocks", fields{"blocker_id": blocker, "blocked_id": blocked}, nil)
}

// Unblock undoes [Client.Block].
func (c *Client) Unblock(ctx context.Context, blocker, blocked string) error {
	return c.call(ctx, http.MethodDelete, "blocks", fields{"blocker_id": blocker, "blocked_id": blocked}, nil)
}

// Follow lets the follower see the items that the followee shows only to followers.
func (c *Client) Follow(ctx context.Context, follower, followee string) error {
	return c.call(ctx, http.MethodPut, "follows", fields{"follower_id": follower, "followee_id": followee}, nil)
}

// Unfollow undoes [Client.Follow].
func (c *Client) Unfollow(ctx context.Context, follower, followee string) error {
	return c.call(ctx, http.MethodDelete, "follows", fields{"follower_id": follower, "followee_id": followee}, nil)
}

// Erase removes a user's data for good, waits until that is done, and returns the signed receipt. An erasure that has
// begun goes on if ctx ends. The server needs erase.api.
func (c *Client) Erase(ctx context.Context, user string) (json.RawMessage, error) {
	if user == "" {
		return nil, likes.Errorf(ErrInvalid, "the user id is empty; nothing was erased")
	}
	pause := retry.Pause{Base: 20 * time.Millisecond, Max: time.Second}
	for begun := false; ; begun = true {
		var response struct{ Receipt json.RawMessage }
		err := c.call(ctx, http.MethodDelete, userRoute(user), nil, &response)
		if response.Receipt != nil || err != nil && !begun {
			return response.Receipt, err
		}
		if err == nil {
			err = retry.Sleep(ctx, pause.Next())
		}
		if err != nil {
			return nil, likes.Errorf(ErrUncertain, "the erasure has begun and goes on; call Erase again for its receipt: %w", err)
		}
	}
}
