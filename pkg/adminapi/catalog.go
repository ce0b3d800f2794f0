package adminapi

import (
	"cmp"
	"context"

	"likectl/pkg/store/bulk"
)

const pathCatalog = "/admin/v1/catalog"

type catalogAnswer struct {
	bulk.Result
	Error *fault `json:"error,omitempty"`
}

// WithCatalog adds the route that writes items, blocks and follows in bulk.
func (h *Handler) WithCatalog(catalog bulk.Writer) *Handler {
	post(h, pathCatalog, func(ctx context.Context, batch bulk.Batch) (catalogAnswer, error) {
		result, err := catalog.WriteCatalog(ctx, batch)
		return catalogAnswer{result, newFault(err)}, nil
	})
	return h
}

// WriteCatalog implements [bulk.Writer].
func (c *Client) WriteCatalog(ctx context.Context, b bulk.Batch) (bulk.Result, error) {
	answer, err := postJSON[catalogAnswer](ctx, c, pathCatalog, b)
	return answer.Result, cmp.Or(err, answer.Error.err())
}
