package installation

import (
	"context"

	"likectl/pkg/changes"
	"likectl/pkg/config"
)

// ChangesPage returns a page of the feed.
//
// Deprecated: use [Tier.SelectChanges].
func (t *Tier) ChangesPage(ctx context.Context, cursor string) (page changes.Page, err error) {
	return t.SelectChanges(ctx, cursor, changes.Selection{})
}

// RenameItemType renames an item type in the store.
//
// Deprecated: use [RenameType].
func RenameItemType(ctx context.Context, cfg config.Config, from, to string) error {
	return RenameType(ctx, cfg, from, to, func(string) {})
}
