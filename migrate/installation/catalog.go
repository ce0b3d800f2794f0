package installation

import (
	"context"
	"errors"

	"likectl/pkg/itemmerge"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/bulk"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/tables"
	"likectl/pkg/visibility"
	"likectl/tiers"
	"likectl/tiers/tier5"
)

// WriteCatalog implements [bulk.Writer]. At tier 5 it writes to the
// home region.
func (t *Tier) WriteCatalog(ctx context.Context, b bulk.Batch) (result bulk.Result, err error) {
	write := func(ctx context.Context, s *tier5.Stores) (err error) {
		merges := itemmerge.Stores{Catalog: s.All, Records: &itemmerge.Records{Databases: tables.Map(s.Databases, tier5.Database.Tables)}}
		result, err = merges.WriteCatalog(ctx, sqlstore.JoinedOf(s.All), b)
		return err
	}
	if t.Stores.Regions == nil {
		err = write(ctx, t.Region())
	} else {
		err = t.Stores.Regions.ChangeCatalog(ctx, write)
	}
	return result, err
}

// CatalogPage returns the items, blocks or follows that follow a key, or the first ones for nil.
func (t *Tier) CatalogPage(ctx context.Context, table string, after *tables.Row) ([]tables.Row, error) {
	switch named := tables.Named(table); named {
	case tables.Items:
		return t.Stores.SpreadRows().Scan(ctx, named, after, likes.MaxPage)
	case tables.Blocks, tables.ItemBlocks, tables.Follows, tables.ItemTopics:
		return t.Tables()[0].Scan(ctx, named, after, likes.MaxPage)
	default:
		return nil, likes.Errorf(likes.ErrInvalid, "%q is not a table of items, blocks or follows", table)
	}
}

// GuardedCatalog returns the catalog behind the database's circuit breaker. While the database is down, visibility checks use
// the replica, if there is one.
func (t *Tier) GuardedCatalog() store.Catalog { return catalog{t.Catalog, t, t} }

type catalog struct {
	store.Catalog
	bulk.Writer // the API's batch routes write through this
	t           *Tier
}

func (c catalog) Facts(ctx context.Context, viewer likes.UserID, items []likes.Item, out []visibility.Facts) error {
	return c.ask(ctx, func(ctx context.Context, s tiers.Visibility) error { return s.Facts(ctx, viewer, items, out) })
}

func (c catalog) Blocked(ctx context.Context, viewer likes.UserID, users []likes.UserID, out []bool) error {
	return c.ask(ctx, func(ctx context.Context, s tiers.Visibility) error { return s.Blocked(ctx, viewer, users, out) })
}

func (c catalog) ask(ctx context.Context, question func(context.Context, tiers.Visibility) error) error {
	err := c.t.guarded(ctx, func(ctx context.Context) error { return question(ctx, c.Catalog) })
	if c.t.Standby != nil && errors.Is(err, likes.ErrUnavailable) {
		err = c.t.StandbyGuarded(ctx, func(ctx context.Context) error { return question(ctx, c.t.Standby) })
	}
	return err
}
