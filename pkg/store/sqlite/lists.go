package sqlite

import (
	"context"
	"database/sql/driver"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

const (
	sumDays statement = `SELECT k.column1, (SELECT coalesce(sum(count), 0) FROM top_days
		WHERE counter = k.column2 AND item_type = k.column3 AND item_id = k.column4 AND day BETWEEN ? AND ?) FROM (VALUES {(#,?,?,?)}) AS k`

	scanDays statement = `SELECT counter, item_type, item_id, day FROM top_days INDEXED BY top_days_by_day
		WHERE (day, counter, item_type, item_id) > (?, ?, ?, ?) AND day <= ? ORDER BY day, counter, item_type, item_id LIMIT ?`

	selectInTopic statement = `SELECT item_id FROM item_topics INDEXED BY item_topics_by_topic
		WHERE topic = ? AND item_type = ? AND item_id > ? ORDER BY item_id LIMIT ?`
)

// SumDays implements outbox.ListReader.
func (s *Store) SumDays(ctx context.Context, keys []store.Key, first, last int64) ([]int64, error) {
	sums := make([]int64, len(keys))
	return sums, s.read(ctx, "add up daily counts", func(r *conn) (err error) {
		for done := 0; err == nil && done < len(keys); {
			n := chunk(len(keys) - done)
			r.bind(first, last)
			for _, k := range keys[done : done+n] {
				r.bind(keyArgs(k)...)
			}
			err = r.query(ctx, sumDays, n, func(v []driver.Value) { sums[done+int(number(v[0]))] = number(v[1]) })
			done += n
		}
		return err
	})
}

// ScanDays implements outbox.ListReader.
func (s *Store) ScanDays(ctx context.Context, after tables.Row, last int64, limit int) ([]tables.Row, error) {
	return list(ctx, s, "scan daily counts", scanDays, rowOf, after.N[3], after.N[0], after.N[1], after.N[2], last, int64(limit))
}

// InTopic implements outbox.ListReader.
func (s *Store) InTopic(ctx context.Context, topic string, after likes.Item, limit int) (ids []likes.ItemID, err error) {
	err = s.read(ctx, "read the items of a topic", func(r *conn) error {
		r.bindText(topic)
		r.bindItem(after)
		r.bind(int64(limit))
		return r.query(ctx, selectInTopic, 1, func(v []driver.Value) { ids = append(ids, likes.ItemID(number(v[0]))) })
	})
	return ids, err
}
