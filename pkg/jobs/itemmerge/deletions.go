package itemmerge

import (
	"context"
	"slices"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// Every item that is restored gets the record that ends a merge, whether it was merged or not. A repair learns from it
// that its source may have left the item out.

// Deletions implements [store.DeletionReader]. Only Catalog and Records are needed.
func (s Stores) Deletions(ctx context.Context, items []likes.Item) ([]store.Deletion, error) {
	// An item gets its record before it is restored, so one of these two reads finds it.
	deleted, err := s.deletedAmong(ctx, items)
	if err != nil {
		return nil, err
	}
	records, err := s.Records.rows(ctx, items)
	if err != nil {
		return nil, err
	}

	states := map[likes.Item]store.Deletion{}
	for _, row := range records {
		states[tables.ItemMerges.ItemOf(row)] = store.Restored
	}
	for _, item := range deleted {
		states[item] = store.Deleted
	}
	return tables.Map(items, func(item likes.Item) store.Deletion { return states[item] }), nil
}

func (s Stores) deletedAmong(ctx context.Context, items []likes.Item) (deleted []likes.Item, _ error) {
	for some := range slices.Chunk(items, likes.MaxRead) {
		facts := make([]visibility.Facts, len(some))
		if err := s.Catalog.Facts(ctx, visibility.Anonymous, some, facts); err != nil {
			return nil, err
		}
		for n, item := range some {
			if facts[n].State == visibility.Deleted {
				deleted = append(deleted, item)
			}
		}
	}
	return deleted, nil
}

// announceRestores records those items that are deleted, before a write makes them live or hidden. It returns them. The
// record of a merged item stays as it is.
func (s Stores) announceRestores(ctx context.Context, items ...likes.Item) ([]likes.Item, error) {
	deleted, err := s.deletedAmong(ctx, items)
	if err != nil {
		return nil, err
	}
	for _, item := range deleted {
		if _, err := s.Records.Recorder.PutItemMerge(ctx, item, likes.Item{}, true); err != nil {
			return nil, err
		}
	}
	return deleted, nil
}
