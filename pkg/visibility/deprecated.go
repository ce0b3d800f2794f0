package visibility

import (
	"context"

	"likectl/pkg/likes"
)

// Cold returns the rows that are not cached, of those that the viewer's decisions about the items may need.
//
// Deprecated: use [Guard.ColdIn].
func (g *Guard) Cold(viewer likes.UserID, items []likes.Item) RowQuery {
	return g.ColdIn(context.Background(), viewer, items) //nolint:forbidigo // there is no request
}
