package app

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store/bulk"
)

// WriteCatalog implements [bulk.Writer] in the first database, which has the catalog at every tier.
func (t *Tier) WriteCatalog(ctx context.Context, b bulk.Batch) (bulk.Result, error) {
	if awayFromHome(t.cfg) {
		return bulk.Result{}, likes.Errorf(likes.ErrInvalid,
			"%s are changed in the home region, %s, and reach this one from there; nothing was changed", b.Table, t.cfg.Home())
	}
	return t.stores.Databases[0].(bulk.Writer).WriteCatalog(ctx, b) //nolint:forcetypeassert // both SQL stores are one
}

// WriteCatalog gives the API its batch routes.
func (c catalog) WriteCatalog(ctx context.Context, b bulk.Batch) (bulk.Result, error) {
	return c.t.WriteCatalog(ctx, b)
}

// WriteCatalog serves imports through the admin listener, which take effect in this process at once.
func (s *stack) WriteCatalog(ctx context.Context, b bulk.Batch) (bulk.Result, error) {
	defer b.Invalidate(s.visibility)
	return s.tier.WriteCatalog(ctx, b)
}
