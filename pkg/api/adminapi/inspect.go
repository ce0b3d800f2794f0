package adminapi

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

const (
	pathFollowMerges = "/admin/v1/follow_merges"
	pathStoredEdges  = "/admin/v1/stored_edges"
	pathDeletions    = "/admin/v1/deletions"
	pathNow          = "/admin/v1/now"
)

type edgesRequest struct {
	Edges []edge `json:"edges"`
}

func (r edgesRequest) edges() ([]likes.Edge, error) {
	return tables.Map(r.Edges, edge.edge), likes.CheckApply(len(r.Edges))
}

// mergesAnswer has the edges that have moved, by their index in the request.
type mergesAnswer struct {
	Moved map[int]edge `json:"moved"`
}

// storedEdge is the JSON form of an edge's state. LikedAt is in Unix microseconds.
type storedEdge struct {
	Liked   bool  `json:"liked"`
	Clock   int64 `json:"clock,string"`
	LikedAt int64 `json:"liked_at,string"`
	Erased  bool  `json:"erased,omitzero"`
}

// WithInspector adds the routes with which an import compares its rows with the store.
func (h *Handler) WithInspector(inspector store.Inspector) *Handler {
	post(h, pathFollowMerges, func(ctx context.Context, r edgesRequest) (mergesAnswer, error) {
		edges, err := r.edges()
		if err != nil {
			return mergesAnswer{}, err
		}
		followed, err := inspector.FollowMerges(ctx, edges)
		answer := mergesAnswer{Moved: map[int]edge{}}
		for i, e := range followed {
			if e != edges[i] {
				answer.Moved[i] = newEdge(e)
			}
		}
		return answer, err
	})

	post(h, pathStoredEdges, func(ctx context.Context, r edgesRequest) ([]storedEdge, error) {
		edges, err := r.edges()
		if err != nil {
			return nil, err
		}
		rows, err := inspector.StoredEdges(ctx, edges)
		return tables.Map(rows, func(e store.EdgeAt) storedEdge {
			return storedEdge{e.Liked, int64(e.Clock), e.LikedAt.UnixMicro(), e.Erased}
		}), err
	})

	post(h, pathDeletions, func(ctx context.Context, r edgesRequest) ([]store.Deletion, error) {
		edges, err := r.edges()
		if err != nil {
			return nil, err
		}
		return inspector.Deletions(ctx, tables.Map(edges, func(e likes.Edge) likes.Item { return e.Item }))
	})

	post(h, pathNow, func(ctx context.Context, _ struct{}) (time.Time, error) { return inspector.Now(ctx) })
	return h
}

var _ store.Inspector = (*Client)(nil)

// FollowMerges implements [store.Inspector].
func (c *Client) FollowMerges(ctx context.Context, edges []likes.Edge) ([]likes.Edge, error) {
	answer, err := postJSON[mergesAnswer](ctx, c, pathFollowMerges, edgesRequest{tables.Map(edges, newEdge)})
	if err != nil {
		return nil, err
	}
	followed := make([]likes.Edge, len(edges))
	for i, e := range edges {
		followed[i] = e
		if moved, ok := answer.Moved[i]; ok {
			followed[i] = moved.edge()
		}
	}
	return followed, nil
}

// StoredEdges implements [store.Inspector].
func (c *Client) StoredEdges(ctx context.Context, edges []likes.Edge) ([]store.EdgeAt, error) {
	answer, err := postJSON[[]storedEdge](ctx, c, pathStoredEdges, edgesRequest{tables.Map(edges, newEdge)})
	if err != nil {
		return nil, err
	}
	if len(answer) != len(edges) {
		return nil, fmt.Errorf("%d answers to %d edges", len(answer), len(edges))
	}
	return tables.Map(answer, func(e storedEdge) store.EdgeAt {
		register := likes.Register{Liked: e.Liked, Clock: likes.Clock(e.Clock), LikedAt: time.UnixMicro(e.LikedAt).UTC()}
		return store.EdgeAt{Register: register, Erased: e.Erased}
	}), nil
}

// Deletions implements [store.DeletionReader].
func (c *Client) Deletions(ctx context.Context, items []likes.Item) ([]store.Deletion, error) {
	edges := tables.Map(items, func(item likes.Item) edge { return newEdge(likes.Edge{Item: item}) })
	states, err := postJSON[[]store.Deletion](ctx, c, pathDeletions, edgesRequest{edges})
	switch {
	case errors.Is(err, errNoRoute):
		return nil, fmt.Errorf("the server at %s is of an earlier release; upgrade it first", c.base)
	case err == nil && len(states) != len(items):
		return nil, fmt.Errorf("%d answers to %d items", len(states), len(items))
	default:
		return states, err
	}
}

// Now implements [store.Inspector].
func (c *Client) Now(ctx context.Context) (time.Time, error) {
	return postJSON[time.Time](ctx, c, pathNow, struct{}{})
}
