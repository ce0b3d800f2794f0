package likectl

import (
	"context"
	"fmt"
	"net/http"

	"likectl/pkg/client"
	"likectl/pkg/likes"
)

// LikeOp adds or removes one reaction.
type LikeOp struct {
	User string
	Item Item
	// Counter defaults to "likes".
	Counter string
	Remove  bool
}

func (op LikeOp) fields() fields {
	return fields{"user_id": op.User, "counter": op.Counter, "action": action("like", op.Remove)}.with(op.Item)
}

// Outcome is the outcome of one [LikeOp].
type Outcome struct {
	Result
	// Err is set if this operation failed. It is [ErrNotFound] if the user may not see the item.
	Err error
}

// SetLikes applies up to 1000 operations in one request, and returns their outcomes in order. Each can fail alone, but a
// malformed one fails the call. From tier 2 on, a read may lack them for a few seconds.
func (c *Client) SetLikes(ctx context.Context, ops []LikeOp) ([]Outcome, error) {
	if len(ops) == 0 {
		return nil, nil
	}
	body, err := batchOf(ops)
	if err != nil {
		return nil, err
	}
	results, err := sendWrites(ctx, c.service, "likes:batch", body, len(ops))
	if err != nil {
		return nil, err
	}

	outcomes := make([]Outcome, len(ops))
	for i, r := range results {
		outcomes[i] = Outcome{r.result(), r.ofWrite(ops[i].Item)}
	}
	return outcomes, nil
}

// ItemOp changes one item's settings, as [Client.SetItem] does.
type ItemOp struct {
	Item     Item
	Settings ItemSettings
}

func (op ItemOp) fields() fields { return op.Settings.fields().with(op.Item) }

// BlockOp adds or removes one block. Set Blocker to hide all of that user's items, or Item to hide only one.
type BlockOp struct {
	Blocker string
	Item    Item
	Blocked string
	Remove  bool
}

func (op BlockOp) fields() fields {
	return fields{"blocker_id": op.Blocker, "blocked_id": op.Blocked, "action": action("block", op.Remove)}.with(op.Item)
}

// FollowOp adds or removes one follow.
type FollowOp struct {
	Follower, Followee string
	Remove             bool
}

func (op FollowOp) fields() fields {
	return fields{"follower_id": op.Follower, "followee_id": op.Followee, "action": action("follow", op.Remove)}
}

// Stored is the result of a batch of items, blocks or follows.
type Stored struct {
	// Changed is how many of them differ from before.
	Changed int `json:"changed"`
	// Erased has the indexes of the operations that name an erased user. Such a block or follow is skipped, and such an
	// item is stored without that owner.
	Erased []int `json:"erased"`
}

// SetItems changes the settings of up to 1000 items in one request.
func (c *Client) SetItems(ctx context.Context, ops []ItemOp) (Stored, error) {
	return storeBatch(ctx, c, "items:batch", ops)
}

// SetBlocks adds or removes up to 1000 blocks in one request.
func (c *Client) SetBlocks(ctx context.Context, ops []BlockOp) (Stored, error) {
	return storeBatch(ctx, c, "blocks:batch", ops)
}

// SetFollows adds or removes up to 1000 follows in one request.
func (c *Client) SetFollows(ctx context.Context, ops []FollowOp) (Stored, error) {
	return storeBatch(ctx, c, "follows:batch", ops)
}

// operation is an entry of a batch.
type operation interface{ fields() fields }

// action returns the API's word for an operation, such as "like" or "unlike".
func action(verb string, remove bool) string {
	if remove {
		return "un" + verb
	}
	return verb
}

// batchOf returns the body of a batch.
func batchOf[Op operation](ops []Op) (fields, error) {
	entries := make([]fields, len(ops))
	for i, op := range ops {
		entries[i] = op.fields()
		if err := entries[i].clean(); err != nil {
			return nil, fmt.Errorf("ops[%d]: %w", i, err)
		}
	}
	return fields{"ops": entries}, nil
}

func storeBatch[Op operation](ctx context.Context, c *Client, route string, ops []Op) (Stored, error) {
	if len(ops) == 0 {
		return Stored{}, nil
	}
	body, err := batchOf(ops)
	if err != nil {
		return Stored{}, err
	}
	var stored Stored
	err = c.call(ctx, http.MethodPost, route, body, &stored)
	return stored, err
}

// writeResult is the response to one of several writes.
type writeResult struct {
	written
	itemError
}

// sendWrites sends a request with n writes, and returns a result for each.
func sendWrites(ctx context.Context, via *client.Client, route string, body fields, n int) ([]writeResult, error) {
	var response struct{ Results []writeResult }
	if err := send(ctx, via, http.MethodPost, route, body, &response); err != nil {
		return nil, err
	}
	if len(response.Results) != n {
		return nil, likes.Errorf(ErrUncertain, "POST /v1/%s: the response has %d results for %d items", route, len(response.Results), n)
	}
	return response.Results, nil
}
