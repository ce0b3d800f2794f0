package recipetest

import (
	"bytes"
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/visibility"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/backup"
	"likectl/pkg/jobs/export"
	"likectl/pkg/jobs/importer"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sharding/multidb"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sharding/slots"
	"likectl/pkg/store/sqlite"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/support/memory"
)

// owner owns the sample items that have an owner.
const owner likes.UserID = 1

// The fields are found by reflection, so a new one fails wherever it is forgotten.
func TestEveryFieldOfAnItem(t *testing.T) {
	t.Run("memory", func(t *testing.T) { testWrites(t, memory.New()) })
	t.Run("SQLite", func(t *testing.T) { testSQLStore(t, sqliteStore(t)) })
	t.Run("clusters", func(t *testing.T) { testSQLStore(t, dividedStore(t)) })
	t.Run("Postgres", testPostgres)
	t.Run("cache", testCache)
	// Files omit columns that no item uses, so each field must get through alone.
	for _, field := range itemFields() {
		item := with(t, plainItem(1), field)
		from := sqliteStore(t)
		put(t, from, changeOf(t, item))
		t.Run("export and import as CSV/"+field, func(t *testing.T) { requireFacts(t, reimported(t, from, export.CSV, importer.CSV), item) })
		t.Run("export and import as JSON/"+field, func(t *testing.T) { requireFacts(t, reimported(t, from, export.JSONL, importer.JSONL), item) })
		t.Run("backup/"+field, func(t *testing.T) { requireFacts(t, restored(t, from), item) })
	}
}

type catalog interface {
	store.Catalog
	store.CatalogWriter
}

// testWrites inserts and updates items, singly and in batches, and returns them. An empty change must keep every field.
func testWrites(t *testing.T, c catalog) []visibility.Item {
	inserted, updated := combinations(t, 1000), combinations(t, 2000)
	bulkInserted, bulkUpdated := combinations(t, 3000), combinations(t, 4000)
	write := func(rows []store.CatalogRow) {
		_, err := c.WriteCatalog(t.Context(), store.CatalogBatch{Table: store.ItemsTable, Rows: rows})
		require.NoError(t, err)
	}
	empty := func(item visibility.Item) store.CatalogRow { return store.CatalogRow{Item: item.Item} }
	full := func(item visibility.Item) store.CatalogRow { return bulkRowOf(t, item) }
	write(tables.Map(slices.Concat(updated, bulkUpdated), empty))

	single := slices.Concat(inserted, updated)
	for _, item := range single {
		require.Equal(t, item, put(t, c, changeOf(t, item)), "PutItem")
		require.Equal(t, item, put(t, c, store.ItemChange{Item: item.Item}), "PutItem without a change")
	}
	requireFacts(t, c, single...)

	batched := slices.Concat(bulkInserted, bulkUpdated)
	write(slices.Concat(tables.Map(batched, full), tables.Map(batched, empty)))
	write(tables.Map(batched, empty))
	requireFacts(t, c, batched...)
	return slices.Concat(single, batched)
}

// testSQLStore adds the reads that only SQL stores have to testWrites.
func testSQLStore(t *testing.T, db sqlstore.Joined) []visibility.Item {
	for _, field := range itemFields() {
		item := with(t, plainItem(1), field)
		put(t, db, changeOf(t, item))
		contents, err := db.Contents(t.Context())
		require.NoError(t, err)
		require.Equal(t, isRestricted(t, item), contents.RestrictedItems, "Contents with %s", field)
	}
	put(t, db, changeOf(t, plainItem(1)))

	items := testWrites(t, db)
	rows, _, err := db.CatalogRows(t.Context(), visibility.RowQuery{Items: keysOf(items)})
	require.NoError(t, err)
	require.ElementsMatch(t, items, rows, "CatalogRows")

	owned := slices.DeleteFunc(slices.Clone(items), func(item visibility.Item) bool {
		return item.Owner != owner || item.State != visibility.Live
	})
	rows, err = db.Owned(t.Context(), owner, likes.Item{}, len(items))
	require.NoError(t, err)
	require.Equal(t, owned, rows, "Owned")
	return items
}

func testPostgres(t *testing.T) {
	db := postgresStore(t)
	items := testSQLStore(t, db)
	// The name makes the statement a union.
	page, err := db.Preload(t.Context(), store.PreloadQuery{RowQuery: visibility.RowQuery{Items: keysOf(items)}, Names: []int64{1}})
	require.NoError(t, err)
	require.ElementsMatch(t, items, page.Items, "Preload")

	// During an outage, this list decides for the items that are not cached.
	list, err := db.Restricted(t.Context(), len(items))
	require.NoError(t, err)
	onlyLocked := decide(t, with(t, plainItem(1), "Locked"), visibility.Anonymous)
	for _, item := range items {
		require.Equal(t, isRestricted(t, item), slices.Contains(list.Items, item.Item), "Restricted: %+v", item)
		require.Equal(t, decide(t, item, visibility.Anonymous) == onlyLocked, slices.Contains(list.Locked, item.Item), "Restricted: %+v", item)
	}

	for _, item := range combinations(t, 5000) {
		_, _, err := db.AddItem(t.Context(), ids.Entry{Key: int64(item.Item.ID), Digest: 1, Text: "name"}, changeOf(t, item))
		require.NoError(t, err)
		requireFacts(t, db, item)
	}
}

// testCache compares decisions, because the cache shows nothing else.
func testCache(t *testing.T) {
	db := sqliteStore(t)
	items := combinations(t, 1)
	for _, item := range items {
		put(t, db, changeOf(t, item))
	}
	guard, err := visibility.New(visibility.Config{Source: db, Rows: db, Cache: time.Hour, Stale: time.Hour, MaxEntries: 1 << 16})
	require.NoError(t, err)
	noticed := map[string]bool{}
	for _, item := range items {
		_, err := guard.One(t.Context(), owner+1, item.Item)
		require.NoError(t, err)
		put(t, db, changeOf(t, plainItem(item.Item.ID))) // now only the cache has the fields
		for _, viewer := range []likes.UserID{visibility.Anonymous, visibility.Backend, owner} {
			cached, err := guard.One(t.Context(), viewer, item.Item)
			require.NoError(t, err)
			require.Equal(t, decide(t, item, viewer), cached, "viewer %d of %+v", viewer, item)
			for _, field := range itemFields() {
				if decide(t, with(t, item, field), viewer) != cached {
					noticed[field] = true
				}
			}
		}
	}
	for _, field := range itemFields() {
		require.True(t, noticed[field], "no decision depends on %s, so its loss would go unnoticed", field)
	}
}

func reimported(t *testing.T, from *sqlite.Store, written export.Format, read importer.Format) store.Catalog {
	pages := func(ctx context.Context, table string, after *tables.Row) ([]tables.Row, error) {
		return from.Tables().Scan(ctx, tables.Named(table), after, tables.Page)
	}
	var file bytes.Buffer
	_, err := export.Catalog(t.Context(), pages, store.ItemsTable, &file, export.Config{Format: written, Types: likes.DefaultItemTypes()})
	require.NoError(t, err)
	t.Logf("exported:\n%s", &file)

	reader, err := importer.OpenReader(&file, importer.ReaderConfig{Format: read, Types: likes.DefaultItemTypes(), Table: store.ItemsTable})
	require.NoError(t, err)
	to := memory.New()
	work, err := importer.NewImport(reader, to.Apply, importer.DefaultConfig())
	require.NoError(t, err)
	work.SetCatalogWith(to)
	_, err = work.Run(t.Context())
	require.NoError(t, err)
	return to
}

func restored(t *testing.T, from *sqlite.Store) store.Catalog {
	source := backup.Source{
		Databases: []tables.Store{from.Tables()},
		CatchUp:   context.Cause,
		Slots:     func(context.Context) (shard.Map, error) { return shard.Map{}, nil },
	}
	var file bytes.Buffer
	require.NoError(t, source.Write(t.Context(), &file))
	sum, err := backup.Check(bytes.NewReader(file.Bytes()), new(backup.Progress))
	require.NoError(t, err)
	to := sqliteStore(t)
	target := backup.Target{Databases: []tables.Store{to.Tables()}, ItemTypes: to}
	require.NoError(t, target.Restore(t.Context(), &file, sum, new(backup.Progress)))
	return to
}

func put(t *testing.T, c store.Catalog, change store.ItemChange) visibility.Item {
	t.Helper()
	now, _, err := c.PutItem(t.Context(), change)
	require.NoError(t, err)
	return now
}

func requireFacts(t *testing.T, c store.Catalog, items ...visibility.Item) {
	t.Helper()
	for _, item := range items {
		facts := make([]visibility.Facts, 1)
		require.NoError(t, c.Facts(t.Context(), visibility.Anonymous, []likes.Item{item.Item}, facts))
		require.Equal(t, factsOf(t, item), facts[0])
	}
}

func decide(t *testing.T, item visibility.Item, viewer likes.UserID) visibility.Decision {
	return visibility.Decide(factsOf(t, item), viewer, false)
}

func isRestricted(t *testing.T, item visibility.Item) bool {
	return decide(t, item, visibility.Anonymous) != decide(t, plainItem(1), visibility.Anonymous)
}

func sqliteStore(t *testing.T) *sqlite.Store {
	db, _ := openSQLite(t).Database.(*sqlite.Store)
	return db
}

func postgresStore(t *testing.T) *postgres.Store {
	db, _ := openPostgres(t).Database.(*postgres.Store)
	return db
}

// dividedStore spreads items over two databases.
func dividedStore(t *testing.T) *multidb.Store {
	var home shard.Map
	for slot := 1; slot < len(home); slot += 2 {
		home[slot] = 1
	}
	first, second := postgresStore(t), postgresStore(t)
	require.NoError(t, slots.New([]store.SlotMaps{first, second}, store.SlotMap{Home: home}).Begin(t.Context()))
	dbs := []multidb.Member{first, second}
	for _, db := range slots.CatalogOf(dbs) {
		require.NoError(t, db.SetLayout(t.Context(), 0, tables.Layout{Version: 1, Home: home, Spread: true}))
	}
	all, err := multidb.New(home, dbs)
	require.NoError(t, err)
	require.Equal(t, home, all.Layout(t.Context()).Home)
	return all
}
