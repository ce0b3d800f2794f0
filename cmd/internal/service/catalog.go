package service

import (
	"context"
	"errors"

	"likectl/pkg/access/visibility"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/itemmerge"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers"
	"likectl/tiers/tier5"
)

// WriteCatalog implements [store.CatalogWriter]. At tier 5 it writes to the
// home region.
func (a *Assembly) WriteCatalog(ctx context.Context, b store.CatalogBatch) (result store.CatalogResult, err error) {
	err = a.changeCatalog(ctx, func(ctx context.Context, merges itemmerge.Stores, w store.CatalogWriter) (err error) {
		result, err = merges.WriteCatalog(ctx, pairWriter{w, merges.Records.Databases[0]}, b)
		return err
	})
	return result, err
}

func (a *Assembly) changeCatalog(ctx context.Context, change func(context.Context, itemmerge.Stores, store.CatalogWriter) error) error {
	write := func(ctx context.Context, s *tier5.Stores) error {
		records := &itemmerge.Records{Recorder: s.Databases[0], Databases: tables.Map(s.Databases, sqlstore.Database.Tables)}
		return change(ctx, itemmerge.Stores{Catalog: s.All, Records: records}, s.All)
	}
	if a.Stores.Regions == nil {
		return write(ctx, a.Databases.Region())
	}
	return a.Stores.Regions.ChangeCatalog(ctx, write)
}

// CatalogPage returns the items, blocks or follows that follow a key, or the first ones for nil.
func (a *Assembly) CatalogPage(ctx context.Context, table string, after *tables.Row) ([]tables.Row, error) {
	switch named := tables.Named(table); named {
	case tables.Items:
		return a.Stores.SpreadRows().Scan(ctx, named, after, likes.MaxPage)
	case tables.Blocks, tables.ItemBlocks, tables.Follows, tables.ItemTopics:
		return a.Databases.Tables()[0].Scan(ctx, named, after, likes.MaxPage)
	default:
		return nil, likes.Errorf(likes.ErrInvalid, "%q is not a table of items, blocks or follows", table)
	}
}

// GuardedCatalog returns the catalog behind the database's circuit breaker. While the database is down, visibility checks use
// the replica, if there is one.
func (a *Assembly) GuardedCatalog() store.Catalog {
	c := catalog{a.Tier.Catalog, a, a}
	if a.dictionary != nil && a.Stores.Regions == nil && len(a.Postgres) == 1 {
		return addingCatalog{c, a.shared}
	}
	return c
}

// addingCatalog is the catalog of one Postgres database, which has both an item and its text id.
type addingCatalog struct {
	catalog
	db *postgres.Store
}

// AddItem stores an item if its text id is new. It returns the key that it has tried, or 0.
func (c addingCatalog) AddItem(ctx context.Context, text string, change store.ItemChange) (key likes.ItemID, added bool, err error) {
	err = c.assembly.dictionary.CreateWith(ctx, ids.Name{Kind: ids.Items, Text: c.assembly.Codec.Normalize(text)}, func(name ids.Entry) (named bool, err error) {
		key = likes.ItemID(name.Key)
		change.Item.ID = key
		err = c.assembly.guarded(ctx, func(ctx context.Context) (err error) { added, named, err = c.db.AddItem(ctx, name, change); return err })
		return named, err
	})
	return key, added, err
}

type catalog struct {
	store.Catalog
	store.CatalogWriter // the API's batch routes write through this
	assembly            *Assembly
}

func (c catalog) PutItem(ctx context.Context, change store.ItemChange) (now visibility.Item, changed bool, err error) {
	err = c.assembly.changeCatalog(ctx, func(ctx context.Context, merges itemmerge.Stores, _ store.CatalogWriter) (err error) {
		now, changed, err = merges.PutItem(ctx, change)
		return err
	})
	return now, changed, err
}

func (c catalog) Facts(ctx context.Context, viewer likes.UserID, items []likes.Item, out []visibility.Facts) error {
	return c.ask(ctx, viewer, items, out, func(ctx context.Context, s tiers.Visibility) error { return s.Facts(ctx, viewer, items, out) })
}

func (c catalog) Blocked(ctx context.Context, viewer likes.UserID, users []likes.UserID, out []bool) error {
	return c.ask(ctx, viewer, nil, nil, func(ctx context.Context, s tiers.Visibility) error { return s.Blocked(ctx, viewer, users, out) })
}

// ask puts a question about a viewer to the primary, and then to its replica. The question fills in the items' facts.
func (c catalog) ask(ctx context.Context, viewer likes.UserID, items []likes.Item, facts []visibility.Facts, question func(context.Context, tiers.Visibility) error) error {
	err := c.assembly.guarded(ctx, func(ctx context.Context) error { return question(ctx, c.Catalog) })
	if c.assembly.Tier.Standby == nil || !errors.Is(err, likes.ErrUnavailable) {
		return err
	}
	complete := c.assembly.Tier.StandbyComplete()
	err = c.assembly.Tier.StandbyGuarded(ctx, func(ctx context.Context) error { return question(ctx, c.assembly.Tier.Standby) })
	if err != nil {
		return err
	}
	return visibility.CheckStandby(c.assembly.Journal, complete, viewer, items, facts)
}
