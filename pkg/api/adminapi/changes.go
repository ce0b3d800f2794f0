package adminapi

import (
	"context"

	"likectl/pkg/changes"
)

const pathChanges = "/admin/v1/changes"

type changesRequest struct {
	Cursor string `json:"cursor"`
	changes.Selection
}

// WithSelectedChanges adds the call that reads a page of the change feed.
func (h *Handler) WithSelectedChanges(read func(ctx context.Context, cursor string, only changes.Selection) (changes.Page, error)) *Handler {
	post(h, pathChanges, func(ctx context.Context, r changesRequest) (changes.Page, error) {
		return read(ctx, r.Cursor, r.Selection)
	})
	return h
}

// ReadChanges returns the page of the change feed after a cursor.
func (c *Client) ReadChanges(ctx context.Context, cursor string) (changes.Page, error) {
	return c.SelectChanges(ctx, cursor, changes.Selection{})
}

// SelectChanges is [Client.ReadChanges] with a filter.
func (c *Client) SelectChanges(ctx context.Context, cursor string, only changes.Selection) (changes.Page, error) {
	return postJSON[changes.Page](ctx, c, pathChanges, changesRequest{cursor, only})
}
