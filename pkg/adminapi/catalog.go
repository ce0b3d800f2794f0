package adminapi

import (
	"context"
	"net/http"

	"likectl/pkg/store/bulk"
)

const pathCatalog = "/admin/v1/catalog"

type catalogAnswer struct {
	bulk.Result
	Error *fault `json:"error,omitempty"`
}

// WithCatalog adds the route that writes items, blocks and follows in bulk.
func (h *Handler) WithCatalog(catalog bulk.Writer) *Handler {
	h.mux.HandleFunc("POST "+pathCatalog, func(w http.ResponseWriter, r *http.Request) {
		var batch bulk.Batch
		if h.read(w, r, &batch) {
			result, err := catalog.WriteCatalog(r.Context(), batch)
			h.answer(w, http.StatusOK, "application/json", catalogAnswer{result, newFault(err)})
		}
	})
	return h
}

// WriteCatalog implements [bulk.Writer].
func (c *Client) WriteCatalog(ctx context.Context, b bulk.Batch) (bulk.Result, error) {
	var answer catalogAnswer
	if err := c.call(ctx, http.MethodPost, pathCatalog, b, &answer); err != nil {
		return bulk.Result{}, err
	}
	return answer.Result, answer.Error.err()
}
