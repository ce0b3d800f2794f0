package preload

import (
	"context"
	"slices"

	"likectl/pkg/ids"
	"likectl/pkg/internal/records"
	"likectl/pkg/likes"
)

// Page loads what the caches lack for a viewer's page. Text ids are given as handles, which texts resolves.
//
// Deprecated: use [Loader.Find].
func (l *Loader) Page(ctx context.Context, texts *ids.Known, viewer likes.UserID, items []likes.Item, counters []likes.Counter) {
	l.Find(ctx, new(records.Page), texts, viewer, slices.Clone(items), counters)
}
