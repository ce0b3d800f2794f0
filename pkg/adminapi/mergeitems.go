package adminapi

import (
	"context"
	"net/http"
	"time"

	"likectl/pkg/itemmerge"
)

const pathMergeItems = "/admin/v1/merge_items"

type mergeAnswer struct {
	Moved []itemmerge.Moved `json:"moved"`
	Error *fault            `json:"error,omitempty"`
}

func (h *Handler) mergeItems(w http.ResponseWriter, r *http.Request) {
	var request itemmerge.Request
	if !h.read(w, r, &request) {
		return
	}
	control := http.NewResponseController(w) // a merge takes longer than the listener's timeouts
	_, _ = control.SetReadDeadline(time.Time{}), control.SetWriteDeadline(time.Time{})
	moved, err := h.config.MergeItems(r.Context(), request)
	h.answer(w, http.StatusOK, "application/json", mergeAnswer{moved, newFault(err)})
}

// MergeItems runs [itemmerge.Stores.Merge] in the server.
func (c *Client) MergeItems(ctx context.Context, request itemmerge.Request) ([]itemmerge.Moved, error) {
	var answer mergeAnswer
	if err := c.call(ctx, http.MethodPost, pathMergeItems, request, &answer); err != nil {
		return nil, err
	}
	return answer.Moved, answer.Error.err()
}
