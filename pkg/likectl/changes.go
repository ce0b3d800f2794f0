package likectl

import (
	"context"
	"errors"
	"iter"
	"net/http"
	"strings"
	"time"

	"likectl/pkg/base/retry"
)

// Change is a like or an unlike that changed something. docs/queries.md describes the fields.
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
	// First marks the user's first like of this item and counter. It is false if the user likes it again, and in changes
	// that an earlier release recorded.
	First bool `json:"first"`
	// Retracted marks an unlike by `likectl retract`.
	Retracted bool `json:"retracted"`
}

// ChangeFilter selects changes by their counter or its group, and by their cause. An empty list selects all.
type ChangeFilter struct{ Counters, Causes []string }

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
	return c.FilteredChanges(ctx, cursor, ChangeFilter{})
}

// FilteredChanges is like [Client.Changes], but yields only the selected changes.
func (c *Client) FilteredChanges(ctx context.Context, cursor string, only ChangeFilter) iter.Seq2[Batch, error] {
	counters, causes := strings.Join(only.Counters, ","), strings.Join(only.Causes, ",")
	return func(yield func(Batch, error) bool) {
		// The first request does not wait, so that the caller learns at once which cursor "now" stands for.
		for at, wait := cursor, 0; ; wait = 4 {
			var b Batch
			switch err := c.call(ctx, http.MethodGet, "changes", fields{"cursor": at, "wait": wait, "counter": counters, "cause": causes}, &b); {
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
