package adminapi

import (
	"cmp"
	"context"

	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

const pathCatalog, pathCatalogPage = "/admin/v1/catalog", "/admin/v1/catalog/page"

type catalogAnswer struct {
	store.CatalogResult
	Error *fault `json:"error,omitempty"`
}

// WithCatalog adds the route that writes items, blocks and follows in bulk.
func (h *Handler) WithCatalog(catalog store.CatalogWriter) *Handler {
	post(h, pathCatalog, func(ctx context.Context, batch store.CatalogBatch) (catalogAnswer, error) {
		result, err := catalog.WriteCatalog(ctx, batch)
		return catalogAnswer{result, newFault(err)}, nil
	})
	return h
}

// WriteCatalog implements [store.CatalogWriter].
func (c *Client) WriteCatalog(ctx context.Context, b store.CatalogBatch) (store.CatalogResult, error) {
	answer, err := postJSON[catalogAnswer](ctx, c, pathCatalog, b)
	return answer.CatalogResult, cmp.Or(err, answer.Error.err())
}

type catalogPageRequest struct {
	Table string      `json:"table"`
	After *tables.Row `json:"after"`
}

type catalogPage struct {
	Rows  []tables.Row `json:"rows"`
	Error *fault       `json:"error,omitempty"`
}

// WithCatalogPages adds the route that reads items, blocks and follows.
func (h *Handler) WithCatalogPages(pages func(ctx context.Context, table string, after *tables.Row) ([]tables.Row, error)) *Handler {
	post(h, pathCatalogPage, func(ctx context.Context, r catalogPageRequest) (catalogPage, error) {
		rows, err := pages(ctx, r.Table, r.After)
		return catalogPage{rows, newFault(err)}, nil
	})
	return h
}

// CatalogPage returns the rows of a table of the catalog that follow a key.
func (c *Client) CatalogPage(ctx context.Context, table string, after *tables.Row) ([]tables.Row, error) {
	page, err := postJSON[catalogPage](ctx, c, pathCatalogPage, catalogPageRequest{table, after})
	return page.Rows, cmp.Or(err, page.Error.err())
}
