package httpapi

import (
	"context"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// catalogBatch returns the handler of a batch route. The route responds with 404 unless the catalog implements [store.CatalogWriter].
func (a *API) catalogBatch(table store.CatalogTable) func(context.Context, *call) error {
	w, ok := a.cfg.Catalog.(store.CatalogWriter)
	if !ok {
		return refuse(errRoute).serve
	}
	return func(ctx context.Context, c *call) error {
		b, err := c.decoder().catalogBatch(table)
		if err != nil {
			return err
		}
		// Resolve the text ids of the rows to add first, which creates their keys. A row to remove never creates a key,
		// but may need a key that this batch creates.
		for _, mode := range []ids.Mode{ids.Create, ids.Fresh} {
			if err := c.resolveRows(ctx, mode, b.Rows); err != nil {
				return err
			}
		}
		result, err := w.WriteCatalog(ctx, b)
		a.invalidate(b.Table, err, b.Rows...)
		if err != nil {
			return err
		}
		c.respond(result)
		return nil
	}
}

// resolveRows converts text ids to keys. If mode is Create, it handles only the rows to add. Otherwise
// it handles only the rows to remove.
func (c *call) resolveRows(ctx context.Context, mode ids.Mode, rows []store.CatalogRow) error {
	var chosen []*store.CatalogRow
	var users []likes.UserID
	var items []likes.Item
	for i, r := range rows {
		if r.Remove != (mode == ids.Create) {
			chosen, users, items = append(chosen, &rows[i]), append(users, r.User, r.Target), append(items, r.Item)
		}
	}
	err := c.resolve(ctx, mode, users, items)
	for i, r := range chosen {
		r.User, r.Target, r.Item = users[2*i], users[2*i+1], items[i]
	}
	return err
}
