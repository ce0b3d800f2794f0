package service

import (
	"context"
	"slices"

	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// Blocks and follows have neither times nor tombstones, so a file cannot show that it is newer than the store.

// followsNote is set once follows have been loaded. The store may lose them all, and is then still not new.
const followsNote = "has had follows"

// pairWriter applies [store.CatalogBatch.NeverWiden] to blocks and follows. It writes no row that could widen, so its
// check needs no transaction.
type pairWriter struct {
	next store.CatalogWriter
	db   tables.Store
}

// WriteCatalog implements [store.CatalogWriter].
func (w pairWriter) WriteCatalog(ctx context.Context, b store.CatalogBatch) (store.CatalogResult, error) {
	if b.Table == store.FollowsTable && !b.NeverWiden {
		if err := w.noteFollows(ctx); err != nil {
			return store.CatalogResult{}, err
		}
	}
	if !b.NeverWiden || (b.Table != store.FollowsTable && b.Table != store.BlocksTable) {
		return w.next.WriteCatalog(ctx, b)
	}

	rows, err := b.Fold()
	if err != nil {
		return store.CatalogResult{}, err
	}
	narrows := func(r store.CatalogRow) bool { return r.Remove == (b.Table == store.FollowsTable) }
	widening := slices.DeleteFunc(slices.Clone(rows), narrows)
	b.Rows = slices.DeleteFunc(rows, func(r store.CatalogRow) bool { return !narrows(r) })

	// A widening row is worth reporting only if it would change something.
	notWidened, err := w.countStored(ctx, b.Table, widening)
	if b.Table == store.FollowsTable {
		notWidened = len(widening) - notWidened
	}
	var result store.CatalogResult
	if err == nil && len(b.Rows) > 0 {
		result, err = w.next.WriteCatalog(ctx, b)
	}
	result.NotWidened = notWidened
	return result, err
}

func (w pairWriter) noteFollows(ctx context.Context) error {
	if noted, err := w.db.Note(ctx, followsNote); err != nil || noted != "" {
		return err
	}
	return w.db.SetNote(ctx, followsNote, "true")
}

// countStored returns how many of the distinct blocks or follows are stored.
func (w pairWriter) countStored(ctx context.Context, kind store.CatalogTable, rows []store.CatalogRow) (stored int, _ error) {
	keys := map[*tables.Table][]tables.Row{}
	for _, r := range rows {
		table, key := tables.Blocks, [9]int64{int64(r.User), int64(r.Target)}
		switch {
		case kind == store.FollowsTable:
			table = tables.Follows
		case r.User == 0:
			table, key = tables.ItemBlocks, [9]int64{int64(r.Item.Type), int64(r.Item.ID), int64(r.Target)}
		}
		keys[table] = append(keys[table], tables.Row{N: key})
	}

	for table, some := range keys {
		found, err := w.db.Get(ctx, table, some)
		if err != nil {
			return 0, err
		}
		stored += len(found)
	}
	return stored, nil
}
