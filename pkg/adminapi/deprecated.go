package adminapi

import (
	"context"

	"likectl/pkg/changes"
	"likectl/pkg/likes"
)

// WithChanges is like [Handler.WithSelectedChanges], but refuses filters.
//
// Deprecated: use [Handler.WithSelectedChanges].
func (h *Handler) WithChanges(read func(ctx context.Context, cursor string) (changes.Page, error)) *Handler {
	return h.WithSelectedChanges(func(ctx context.Context, cursor string, only changes.Selection) (changes.Page, error) {
		if only != (changes.Selection{}) {
			return changes.Page{}, likes.Errorf(likes.ErrInvalid, "this server cannot filter changes")
		}
		return read(ctx, cursor)
	})
}
