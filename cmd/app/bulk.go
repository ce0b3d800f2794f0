package app

import (
	"context"

	"likectl/pkg/store/bulk"
	"likectl/tiers/tier5"
)

// WriteCatalog implements [bulk.Writer] by writing to the first database. At tier 5 it writes to the
// home region's first database.
func (t *Tier) WriteCatalog(ctx context.Context, b bulk.Batch) (result bulk.Result, err error) {
	write := func(ctx context.Context, s *tier5.Stores) (err error) {
		result, err = s.Databases[0].(bulk.Writer).WriteCatalog(ctx, b) //nolint:forcetypeassert // both SQL stores are one
		return err
	}
	if t.stores.Regions == nil {
		err = write(ctx, t.stores.Region(t.cfg))
	} else {
		err = t.stores.Regions.ChangeCatalog(ctx, write)
	}
	return result, err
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
