package adminapi

import (
	"context"
	"net/http"

	"likectl/pkg/changes"
)

const pathChanges = "/admin/v1/changes"

type changesRequest struct {
	Cursor string `json:"cursor"`
}

// WithChanges adds the call that reads a page of the change feed.
func (h *Handler) WithChanges(read func(ctx context.Context, cursor string) (changes.Page, error)) *Handler {
	h.mux.HandleFunc("POST "+pathChanges, func(w http.ResponseWriter, r *http.Request) {
		var request changesRequest
		if h.read(w, r, &request) {
			page, err := read(r.Context(), request.Cursor)
			h.answerOr(w, err, page)
		}
	})
	return h
}

// ReadChanges returns the page of the change feed after a cursor.
func (c *Client) ReadChanges(ctx context.Context, cursor string) (page changes.Page, err error) {
	err = c.call(ctx, http.MethodPost, pathChanges, changesRequest{cursor}, &page)
	return page, err
}
