package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
)

const (
	putItemMergeSQL = `
insert into item_merges as m (item_type, item_id, into_type, into_id, finished)
values ($1::smallint, $2::bigint, $3::smallint, $4::bigint, $5::boolean)
on conflict (item_type, item_id) do update set finished = excluded.finished
where m.into_type = excluded.into_type and m.into_id = excluded.into_id`
	deleteItemMergeSQL = `delete from item_merges where item_type = $1::smallint and item_id = $2::bigint`
)

// PutItemMerge implements itemmerge.Recorder.
func (s *Store) PutItemMerge(ctx context.Context, from, into likes.Item, finished bool) (stored bool, err error) {
	err = s.transact(ctx, "record a merge of items", func(tx pgx.Tx) error {
		tag, err := tx.Exec(ctx, putItemMergeSQL, int16(from.Type), int64(from.ID), int16(into.Type), int64(into.ID), finished)
		stored = tag.RowsAffected() > 0
		return err
	})
	return stored, err
}

// DeleteItemMerge implements itemmerge.Recorder.
func (s *Store) DeleteItemMerge(ctx context.Context, from likes.Item) error {
	return s.transact(ctx, "remove the record of a merge", func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, deleteItemMergeSQL, int16(from.Type), int64(from.ID))
		return err
	})
}
