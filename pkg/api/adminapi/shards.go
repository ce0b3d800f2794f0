package adminapi

import (
	"context"
	"net/http"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/hot"
	"likectl/pkg/store"
)

const pathShards = "/admin/v1/shards"

var _ hot.Shards = (*Client)(nil)

// shardedCounter is the JSON form of [store.Shape]. In a request, a positive value of Shards splits the counter into
// shards, and 0 merges the shards again.
type shardedCounter struct {
	Counter   likes.Counter  `json:"counter"`
	ItemType  likes.ItemType `json:"item_type"`
	ItemID    likes.ItemID   `json:"item_id,string"`
	Count     int64          `json:"count"`
	Shards    int            `json:"shards"`
	Cause     string         `json:"cause"`
	PerSecond int64          `json:"per_second"`
	BusyAt    time.Time      `json:"busy_at"`
	ItemName  string         `json:"item_name,omitempty"`
}

func (c shardedCounter) key() store.Key {
	return store.Key{Counter: c.Counter, Item: likes.Item{Type: c.ItemType, ID: c.ItemID}}
}

type shardsAnswer struct {
	Counters []shardedCounter `json:"counters,omitempty"`
	Changed  bool             `json:"changed,omitempty"`
}

// shards responds to GET with the sharded counters. A POST splits one counter into shards, or merges its shards.
func (h *Handler) shards(w http.ResponseWriter, r *http.Request) {
	var request shardedCounter
	var answer shardsAnswer
	var err error
	switch {
	case h.config.Shards == nil:
		h.refuse(w, http.StatusBadRequest, "this server's tier keeps every counter in one row; tier 4 shards hot ones; `likectl top` shows the busiest items")
		return
	case r.Method == http.MethodGet:
		var all []store.Shape
		all, err = h.config.Shards.Sharded(r.Context())
		for _, s := range all {
			answer.Counters = append(answer.Counters, shardedCounter{s.Counter, s.Item.Type, s.Item.ID, s.N, s.Shards, s.Cause, s.Rate, s.BusyAt, ItemName(r.Context(), h.config.IDs, s.Item.ID)})
		}
	case !h.read(w, r, &request):
		return
	default:
		answer.Changed, err = h.config.Shards.Reshard(r.Context(), request.key(), request.Shards > 0)
	}
	h.answerOr(w, err, answer)
}

// Sharded implements [hot.Shards].
func (c *Client) Sharded(ctx context.Context) (all []store.Shape, err error) {
	var answer shardsAnswer
	err = c.call(ctx, http.MethodGet, pathShards, nil, &answer)
	for _, s := range answer.Counters {
		all = append(all, store.Shape{Key: s.key(), N: s.Count, Shards: s.Shards, Cause: s.Cause, Rate: s.PerSecond, BusyAt: s.BusyAt})
	}
	return all, err
}

// Reshard implements [hot.Shards].
func (c *Client) Reshard(ctx context.Context, k store.Key, sharded bool) (bool, error) {
	request := shardedCounter{Counter: k.Counter, ItemType: k.Item.Type, ItemID: k.Item.ID}
	if sharded {
		request.Shards = 1
	}
	answer, err := postJSON[shardsAnswer](ctx, c, pathShards, request)
	return answer.Changed, err
}
