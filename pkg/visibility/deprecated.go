package visibility

import (
	"context"

	"likectl/pkg/likes"
)

// Cold returns the rows that are not cached, of those that the viewer's decisions about the items may need.
//
// Deprecated: use [Guard.Begin].
func (g *Guard) Cold(viewer likes.UserID, items []likes.Item) (q RowQuery) {
	check := g.Begin(nil)
	for _, item := range items {
		if check.LacksItem(item) {
			q.Items = append(q.Items, item)
		}
	}
	blocks, follows := check.LacksTies(viewer)
	if blocks {
		q.BlocksOf = []likes.UserID{viewer}
	}
	if follows {
		q.FollowsOf = []likes.UserID{viewer}
	}
	return q
}

// ColdIn is the same as Cold.
//
// Deprecated: use [Guard.Begin].
func (g *Guard) ColdIn(_ context.Context, viewer likes.UserID, items []likes.Item) RowQuery {
	return g.Cold(viewer, items)
}
