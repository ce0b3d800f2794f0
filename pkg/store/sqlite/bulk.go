package sqlite

import (
	"context"
	"database/sql/driver"
	"encoding/json"
	"fmt"
	"slices"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// Blocks, follows and topics are passed as one JSON parameter, so that the same statement works for any number of rows.
const (
	bulkRows = `WITH w AS MATERIALIZED (
		SELECT value->>0 AS type, value->>1 AS item, value->>2 AS usr, value->>3 AS target,
			value->>4 AS remove, value->>5 AS erased, value->>6 AS topic FROM json_each(?)) `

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

var bulkStatements = map[store.CatalogTable][]statement{
	store.BlocksTable: slices.Concat(bulkPairs("blocks", "blocker_id, blocked_id", "usr, target", "usr > 0"),
		bulkPairs("item_blocks", "item_type, item_id, blocked_id", "type, item, target", "usr = 0")),
	store.FollowsTable: bulkPairs("follows", "follower_id, followee_id", "usr, target", "true"),
}

// WriteCatalog implements [store.CatalogWriter].
func (s *Store) WriteCatalog(ctx context.Context, b store.CatalogBatch) (result store.CatalogResult, err error) {
	rows, err := b.Fold()
	if err != nil {
		return result, err
	}
	err = s.write(ctx, fmt.Sprintf("write %d %s", len(rows), b.Table), func(ctx context.Context, w *conn) error {
		erased, merged, err := s.erasedAmong(ctx, w, b.Users())
		if err != nil {
			return err
		}
		changed := map[tables.Row]bool{}
		notWidened := 0
		if b.Table == store.ItemsTable {
			keys := tables.Map(rows, func(r store.CatalogRow) likes.Item { return r.Item })
			items, err := w.changeItems(ctx, keys, func(i int, stored visibility.Item) store.ItemChange {
				row, narrowed := b.Narrow(rows[i], stored)
				if narrowed {
					notWidened++
				}
				return itemChange(row, erased, merged)
			})
			if err != nil {
				return err
			}
			for _, row := range items {
				changed[tables.Row{N: [9]int64{int64(row.Item.Type), int64(row.Item.ID)}}] = true
			}
		}
		statements := bulkStatements[b.Table]
		if b.HasTopics() {
			statements = append(slices.Clip(statements), bulkSetTopics, bulkRemoveTopics)
		}
		if err := w.runBulk(ctx, statements, rows, erased, changed); err != nil {
			return err
		}
		result = b.Result(len(changed), erased)
		result.NotWidened = notWidened
		return nil
	})
	return result, err
}

// itemChange returns the change of an item's row; see [store.CatalogResult] for owners who are erased or merged.
func itemChange(r store.CatalogRow, erased, merged []likes.UserID) store.ItemChange {
	change := r.ItemChange()
	switch {
	case r.Stores(merged):
		change.Owner = nil
	case r.Stores(erased):
		change.Owner = new(likes.UserID)
	}
	return change
}

// runBulk runs statements that begin with bulkRows, and adds the keys that they return to changed.
func (c *conn) runBulk(ctx context.Context, statements []statement, rows []store.CatalogRow, erased []likes.UserID, changed map[tables.Row]bool) error {
	if len(statements) == 0 {
		return nil
	}
	values := make([][]any, len(rows))
	for i, r := range rows {
		values[i] = []any{r.Item.Type, int64(r.Item.ID), int64(r.User), int64(r.Target), r.Remove, r.Stores(erased), r.Topic}
	}
	text, err := json.Marshal(values)
	if err != nil {
		return err
	}
	for _, stmt := range statements {
		c.bindText(string(text))
		if err := c.query(ctx, stmt, 1, func(key []driver.Value) { changed[rowOf(key)] = true }); err != nil {
			return err
		}
	}
	return nil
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
