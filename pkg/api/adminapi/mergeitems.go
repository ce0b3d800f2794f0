package adminapi

import (
	"cmp"
	"context"

	"likectl/pkg/jobs/itemmerge"
)

const pathMergeItems = "/admin/v1/merge_items"

type mergeAnswer struct {
	Moved []itemmerge.Moved `json:"moved"`
	Error *fault            `json:"error,omitempty"`
}

func (h *Handler) mergeItems(ctx context.Context, request itemmerge.Request) (mergeAnswer, error) {
	moved, err := h.config.MergeItems(ctx, request)
	return mergeAnswer{moved, newFault(err)}, nil
}

// MergeItems runs [itemmerge.Stores.Merge] in the server.
func (c *Client) MergeItems(ctx context.Context, request itemmerge.Request) ([]itemmerge.Moved, error) {
	answer, err := postJSON[mergeAnswer](ctx, c, pathMergeItems, request)
	return answer.Moved, cmp.Or(err, answer.Error.err())
}
