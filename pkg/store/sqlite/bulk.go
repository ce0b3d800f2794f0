package sqlite

import (
	"context"
	"database/sql/driver"
	"encoding/json"
	"fmt"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store/bulk"
	"likectl/pkg/store/tables"
)

// The rows of a batch are passed as one JSON parameter, so that the same statement works for any number of rows.
const (
	bulkRows = `WITH w AS MATERIALIZED (
		SELECT value->>0 AS type, value->>1 AS item, value->>2 AS usr, value->>3 AS target, value->>4 AS lvl,
			value->>5 AS st, value->>6 AS hide, value->>7 AS remove, value->>8 AS erased, value->>9 AS topic, value->>10 AS locks FROM json_each(?)) `

	bulkItems statement = bulkRows + `INSERT INTO items (item_type, item_id, owner_id, level, state, hide_counts, locked)
		SELECT type, item, iif(erased, 0, coalesce(nullif(usr, 0), i.owner_id, 0)), coalesce(nullif(lvl, 0), i.level, 1),
			coalesce(nullif(st, 0), i.state, 1), coalesce(hide, i.hide_counts, 0), coalesce(locks, i.locked, 0)
		FROM w LEFT JOIN items AS i ON i.item_type = type AND i.item_id = item WHERE true
		ON CONFLICT DO UPDATE SET owner_id = excluded.owner_id, level = excluded.level, state = excluded.state,
			hide_counts = excluded.hide_counts, locked = excluded.locked
		WHERE (owner_id, level, state, hide_counts, locked) <> (excluded.owner_id, excluded.level, excluded.state, excluded.hide_counts, excluded.locked)
		RETURNING item_type, item_id`

	bulkSetTopics statement = bulkRows + `INSERT INTO item_topics (item_type, item_id, topic) SELECT type, item, topic FROM w WHERE topic <> ''
		ON CONFLICT DO UPDATE SET topic = excluded.topic WHERE topic <> excluded.topic RETURNING item_type, item_id`
	bulkRemoveTopics statement = bulkRows + `DELETE FROM item_topics WHERE (item_type, item_id) IN (SELECT type, item FROM w WHERE w.topic = '')
		RETURNING item_type, item_id`
)

// bulkPairs returns an INSERT and a DELETE statement for table. Both apply the rows of a batch that match condition.
func bulkPairs(table, columns, values, condition string) []statement {
	rows := fmt.Sprintf("SELECT %s FROM w WHERE %s", values, condition)
	return []statement{
		statement(bulkRows + fmt.Sprintf("INSERT INTO %s (%s) %s AND NOT remove AND NOT erased ON CONFLICT DO NOTHING RETURNING %[2]s", table, columns, rows)),
		statement(bulkRows + fmt.Sprintf("DELETE FROM %s WHERE (%s) IN (%s AND remove) RETURNING %[2]s", table, columns, rows)),
	}
}

var bulkStatements = map[bulk.Table][]statement{
	bulk.Items: {bulkItems},
	bulk.Blocks: slices.Concat(bulkPairs("blocks", "blocker_id, blocked_id", "usr, target", "usr > 0"),
		bulkPairs("item_blocks", "item_type, item_id, blocked_id", "type, item, target", "usr = 0")),
	bulk.Follows: bulkPairs("follows", "follower_id, followee_id", "usr, target", "true"),
}

// WriteCatalog implements [bulk.Writer].
func (s *Store) WriteCatalog(ctx context.Context, b bulk.Batch) (result bulk.Result, err error) {
	rows, err := b.Fold()
	if err != nil {
		return result, err
	}
	err = s.write(ctx, fmt.Sprintf("write %d %s", len(rows), b.Table), func(ctx context.Context, w *conn) error {
		erased, merged, err := s.erasedAmong(ctx, w, b.Users())
		if err != nil {
			return err
		}
		values := make([][]any, len(rows))
		for i, r := range rows {
			if b.Table == bulk.Items && r.Stores(merged) {
				r.User = 0 // keep the stored owner
			}
			values[i] = []any{r.Item.Type, int64(r.Item.ID), int64(r.User), int64(r.Target), r.Level, r.State, r.HideCounts, r.Remove, r.Stores(erased), r.Topic, r.Locked}
		}
		text, err := json.Marshal(values)
		if err != nil {
			return err
		}
		statements, changed := bulkStatements[b.Table], map[tables.Row]bool{}
		if b.HasTopics() {
			statements = append(slices.Clip(statements), bulkSetTopics, bulkRemoveTopics)
		}
		for _, stmt := range statements {
			w.bindText(string(text))
			if err := w.query(ctx, stmt, 1, func(key []driver.Value) { changed[rowOf(key)] = true }); err != nil {
				return err
			}
		}
		result = b.Result(len(changed), erased)
		return nil
	})
	return result, err
}

// erasedAmong returns the given users who have been erased, and those of them who were merged.
// An in-memory filter avoids the query for nearly all other users.
func (s *Store) erasedAmong(ctx context.Context, w *conn, users []likes.UserID) (erased, merged []likes.UserID, err error) {
	for _, user := range users {
		if hash := s.HashUser(user); s.erasedFilter.mayHave(hash) {
			if e, found, err := w.erasure(ctx, hash); err != nil {
				return nil, nil, err
			} else if found {
				if erased = append(erased, user); e.Merged {
					merged = append(merged, user)
				}
			}
		}
	}
	return erased, merged, nil
}
