package installation

import (
	"context"

	"likectl/pkg/changes"
)

// ChangesPage returns a page of the feed.
//
// Deprecated: use [Tier.SelectChanges].
func (t *Tier) ChangesPage(ctx context.Context, cursor string) (page changes.Page, err error) {
	return t.SelectChanges(ctx, cursor, changes.Selection{})
}
