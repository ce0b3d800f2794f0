package sqlite

import (
	"context"

	"likectl/pkg/likes"
)

const (
	upsertItemMerge statement = `INSERT INTO item_merges (item_type, item_id, into_type, into_id, finished) VALUES (?, ?, ?, ?, ?)
		ON CONFLICT DO UPDATE SET finished = excluded.finished WHERE into_type = excluded.into_type AND into_id = excluded.into_id
		RETURNING 1`
	deleteItemMerge statement = `DELETE FROM item_merges WHERE item_type = ? AND item_id = ? RETURNING 1`
)

// PutItemMerge implements itemmerge.Recorder.
func (s *Store) PutItemMerge(ctx context.Context, from, into likes.Item, finished bool) (bool, error) {
	return s.put(ctx, "record a merge of items", nil, upsertItemMerge, int64(from.Type), int64(from.ID), int64(into.Type), int64(into.ID), number01(finished))
}

// DeleteItemMerge implements itemmerge.Recorder.
func (s *Store) DeleteItemMerge(ctx context.Context, from likes.Item) error {
	_, err := s.put(ctx, "remove the record of a merge", nil, deleteItemMerge, int64(from.Type), int64(from.ID))
	return err
}
