package itemmerge

import (
	"cmp"
	"context"
	"slices"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// WriteCatalog writes a batch to w, but keeps merged items deleted and replaces merged users by their targets. A loaded
// file often predates a merge, and a revived item would show tallies that its target counts too.
// Only Catalog and Records are needed.
func (s Stores) WriteCatalog(ctx context.Context, w store.CatalogWriter, b store.CatalogBatch) (store.CatalogResult, error) {
	b.Rows = slices.Clone(b.Rows)
	if err := s.replaceUsers(ctx, b); err != nil {
		return store.CatalogResult{}, err
	}
	if b.Table == store.ItemsTable {
		deletions := slices.DeleteFunc(slices.Clone(b.Rows), func(r store.CatalogRow) bool { return r.State != visibility.Deleted })
		if err := s.endRestored(ctx, tables.Map(deletions, func(r store.CatalogRow) likes.Item { return r.Item })...); err != nil {
			return store.CatalogResult{}, err
		}
	}
	revives := func(r store.CatalogRow) bool { return r.State == visibility.Live || r.State == visibility.Hidden }
	if b.Table != store.ItemsTable || !slices.ContainsFunc(b.Rows, revives) {
		return w.WriteCatalog(ctx, b)
	}
	paths, err := s.Merged(ctx, tables.Map(b.Rows, func(r store.CatalogRow) likes.Item { return r.Item }))
	if err != nil {
		return store.CatalogResult{}, err
	}

	var merged []int
	var revived []likes.Item
	for i, r := range b.Rows {
		switch {
		case revives(r) && paths[r.Item] != nil:
			b.Rows[i].State = 0
			merged = append(merged, i)
		case revives(r) && !b.NeverWiden:
			revived = append(revived, r.Item)
		}
	}
	if _, err := s.announceRestores(ctx, revived...); err != nil {
		return store.CatalogResult{}, err
	}

	result, err := w.WriteCatalog(ctx, b)
	result.Merged = merged
	return result, err
}

// PutItem changes an item. Restoring a merged item ends its merge. Only Catalog and Records are needed.
func (s Stores) PutItem(ctx context.Context, change store.ItemChange) (now visibility.Item, changed bool, err error) {
	var restored []likes.Item
	switch change.State {
	case visibility.Deleted: // an earlier release or an interrupted request may have restored it
		err = s.endRestored(ctx, change.Item)
	case visibility.Live, visibility.Hidden:
		restored, err = s.announceRestores(ctx, change.Item)
	}
	if err != nil {
		return now, false, err
	}

	if now, changed, err = s.Catalog.PutItem(ctx, change); err != nil {
		return now, changed, err
	}
	if err := s.endRestored(ctx, restored...); err != nil {
		return now, changed, likes.Errorf(likes.ErrUncertain, "the item is stored, but it may still count as merged: %s", err.Error())
	}
	return now, changed, nil
}

// endRestored ends the merges of those items that have been restored, so that deleting them does not revive the merges.
func (s Stores) endRestored(ctx context.Context, items ...likes.Item) error {
	if len(items) == 0 || s.Records.Recorder == nil {
		return nil
	}
	rows, err := s.Records.rows(ctx, items)
	if err != nil {
		return err
	}
	for _, row := range rows {
		item := tables.ItemMerges.ItemOf(row)
		now, err := s.state(ctx, item)
		if err == nil && now.exists() && now.restored() {
			err = s.Records.end(ctx, item)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// replaceUsers leaves a row alone if a user would then block or follow themselves, so that the store skips it.
func (s Stores) replaceUsers(ctx context.Context, b store.CatalogBatch) error {
	targets, err := s.MergedUsers(ctx, b.Users())
	for i, r := range b.Rows {
		if r.User, r.Target = cmp.Or(targets[r.User], r.User), cmp.Or(targets[r.Target], r.Target); r.User != r.Target {
			b.Rows[i] = r
		}
	}
	return err
}
