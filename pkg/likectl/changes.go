package likectl

import (
	"context"
	"errors"
	"iter"
	"net/http"
	"time"

	"likectl/pkg/retry"
)

// Change is a like or an unlike that changed something. docs/changes.md describes the fields.
type Change struct {
	ID     string `json:"id"`
	EdgeID string `json:"edge_id"`
	// User is "" once the user is erased. Owner is "" if the item has none.
	User     string `json:"user_id"`
	Owner    string `json:"owner_id"`
	ItemType string `json:"item_type"`
	ItemID   string `json:"item_id"`
	Counter  string `json:"counter"`
	// Action is "like" or "unlike".
	Action string `json:"action"`
	// Count is the item's count when the change was read, or nil if it is hidden.
	Count *int64    `json:"count"`
	Time  time.Time `json:"time"`
	// Cause is "request", "import", "merge" or "erasure". Notify people only for "request".
	Cause string `json:"cause"`
}

// Batch is a part of the change feed.
type Batch struct {
	Changes []Change `json:"changes"`
	// Cursor resumes [Client.Changes] after this batch. Store it even if the batch is empty.
	Cursor string `json:"next_cursor"`
	// Gap is set if a webhook has missed changes.
	Gap bool `json:"gap"`
}

// Changes follows the change feed until ctx ends. The cursor is that of an earlier batch, "now", or "" for the oldest
// change that is kept. The server needs changes.enabled.
//
// If the loop goes on after [ErrUnavailable], Changes tries again a second later. Any other error ends it.
func (c *Client) Changes(ctx context.Context, cursor string) iter.Seq2[Batch, error] {
	return func(yield func(Batch, error) bool) {
		// The first request does not wait, so that the caller learns at once which cursor "now" stands for.
		for at, wait := cursor, 0; ; wait = 4 {
			var b Batch
			switch err := c.call(ctx, http.MethodGet, "changes", fields{"cursor": at, "wait": wait}, &b); {
			case ctx.Err() != nil:
				return
			case err != nil:
				if !yield(Batch{Cursor: at}, err) || !errors.Is(err, ErrUnavailable) || retry.Sleep(ctx, time.Second) != nil {
					return
				}
			case b.Cursor != at:
				if at = b.Cursor; !yield(b, nil) {
					return
				}
			}
		}
	}
}
