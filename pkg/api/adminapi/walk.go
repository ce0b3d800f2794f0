package adminapi

import (
	"context"
	"net/http"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// edge is the JSON form of [likes.Edge].
type edge struct {
	key
	User int64 `json:"user_id,string"`
}

func newEdge(e likes.Edge) edge {
	return edge{newKey(store.KeyOf(e)), int64(e.User)}
}

func (e edge) edge() likes.Edge {
	k := e.store()
	return likes.Edge{Counter: k.Counter, Item: k.Item, User: likes.UserID(e.User)}
}

// member is the JSON form of [likes.Member]. LikedAt is in Unix microseconds.
type member struct {
	edge
	LikedAt int64 `json:"liked_at,string"`
}

type walkRequest struct {
	After edge `json:"after"`
	Limit int  `json:"limit"`
}

// membersAnswer is a page of edges. Next is absent on the last page.
type membersAnswer struct {
	Edges []member `json:"edges"`
	Next  *edge    `json:"next,omitempty"`
}

type estimateRequest struct {
	Counter likes.Counter `json:"counter"`
}

type estimateAnswer struct {
	Edges int64 `json:"edges,string"`
}

func (h *Handler) walk(ctx context.Context, r walkRequest) (membersAnswer, error) {
	if err := store.CheckWalk(r.Limit); err != nil {
		return membersAnswer{}, err
	}
	page, err := h.config.Walker.WalkEdges(ctx, r.After.edge(), r.Limit)
	answer := membersAnswer{Edges: newMembers(page.Members)}
	if page.Next != (likes.Edge{}) {
		answer.Next = new(newEdge(page.Next))
	}
	return answer, err
}

// likedBy returns a page of one user's edges. r.After holds the user and the last item of the previous page.
func (h *Handler) likedBy(ctx context.Context, r walkRequest) (membersAnswer, error) {
	if r.Limit < 1 || r.Limit > likes.MaxPage {
		return membersAnswer{}, likes.Errorf(likes.ErrInvalid, "a page of %d edges, want 1 to %d", r.Limit, likes.MaxPage)
	}
	e := r.After.edge()
	page, err := h.config.Walker.LikedBy(ctx, e.Counter, e.User, e.Item, r.Limit)
	return membersAnswer{Edges: newMembers(page)}, err
}

func (h *Handler) estimate(ctx context.Context, r estimateRequest) (estimateAnswer, error) {
	n, err := h.config.Walker.EstimateEdges(ctx, r.Counter)
	return estimateAnswer{n}, err
}

func newMembers(page []likes.Member) []member {
	all := make([]member, len(page))
	for i, m := range page {
		all[i] = member{newEdge(m.Edge), m.LikedAt.UnixMicro()}
	}
	return all
}

func members(all []member) []likes.Member {
	page := make([]likes.Member, len(all))
	for i, m := range all {
		page[i] = likes.Member{Edge: m.edge.edge(), LikedAt: time.UnixMicro(m.LikedAt).UTC()}
	}
	return page
}

var _ store.Walker = (*Client)(nil)

// WalkEdges implements [store.Walker].
func (c *Client) WalkEdges(ctx context.Context, after likes.Edge, limit int) (store.EdgePage, error) {
	answer, err := postJSON[membersAnswer](ctx, c, pathWalk, walkRequest{newEdge(after), limit})
	if err != nil {
		return store.EdgePage{}, err
	}
	page := store.EdgePage{Members: members(answer.Edges)}
	if answer.Next != nil {
		page.Next = answer.Next.edge()
	}
	return page, nil
}

// LikedBy implements [store.Walker].
func (c *Client) LikedBy(ctx context.Context, counter likes.Counter, user likes.UserID, after likes.Item, limit int) ([]likes.Member, error) {
	var answer membersAnswer
	e := likes.Edge{Counter: counter, Item: after, User: user}
	err := c.call(ctx, http.MethodPost, pathLikedBy, walkRequest{newEdge(e), limit}, &answer)
	return members(answer.Edges), err
}

// EstimateEdges implements [store.Walker].
func (c *Client) EstimateEdges(ctx context.Context, counter likes.Counter) (int64, error) {
	answer, err := postJSON[estimateAnswer](ctx, c, pathEstimate, estimateRequest{counter})
	return answer.Edges, err
}
