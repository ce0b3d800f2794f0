package sqlite

import (
	"context"
	"database/sql/driver"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
)

const (
	// Counters 2 and 3 are views and shares; 192 and up are configured tallies.
	selectContents statement = `SELECT
		EXISTS (SELECT 1 FROM items WHERE ` + itemIsRestricted + `), EXISTS (SELECT 1 FROM items),
		EXISTS (SELECT 1 FROM blocks) OR EXISTS (SELECT 1 FROM item_blocks),
		EXISTS (SELECT 1 FROM follows), EXISTS (SELECT 1 FROM erasures),
		EXISTS (SELECT 1 FROM counters WHERE counter = 2 AND count > 0),
		EXISTS (SELECT 1 FROM counters WHERE counter = 3 AND count > 0),
		EXISTS (SELECT 1 FROM counters WHERE counter >= 192 AND count > 0)`

	selectStartingTotal statement = `SELECT at FROM tally_events WHERE counter = ? AND item_type = ? AND item_id = ? AND event_id = ?`
	upsertStartingTotal statement = `INSERT INTO tally_events (counter, item_type, item_id, event_id, at) VALUES (?, ?, ?, ?, ?)
		ON CONFLICT DO UPDATE SET at = excluded.at`
	addToCounter statement = `INSERT INTO counters (counter, item_type, item_id, count, version) VALUES (?, ?, ?, ?, 1)
		ON CONFLICT DO UPDATE SET count = count + excluded.count, version = version + 1`
)

var _ store.Transfer = (*Store)(nil)

// Contents implements [store.Transfer].
func (s *Store) Contents(ctx context.Context) (c store.Contents, err error) {
	err = s.read(ctx, "look at what the store holds", func(r *conn) error {
		return r.query(ctx, selectContents, 1, func(v []driver.Value) {
			for i, has := range []*bool{&c.RestrictedItems, &c.Items, &c.Blocks, &c.Follows, &c.Erasures, &c.Views, &c.Shares, &c.Tallies} {
				*has = number(v[i]) != 0
			}
		})
	})
	return c, err
}

// SetStartingTotals implements [store.Transfer] with one transaction.
func (s *Store) SetStartingTotals(ctx context.Context, totals []store.StartingTotal) ([]bool, error) {
	if err := store.CheckStartingTotals(totals); err != nil {
		return nil, err
	}
	changed := make([]bool, len(totals))
	err := s.writeWithDirtyRow(ctx, "set starting totals", nil, func(ctx context.Context, w *conn) (err error) {
		for i, t := range totals {
			if changed[i], err = w.setStartingTotal(ctx, t, t.Event()); err != nil {
				return err
			}
			if changed[i] {
				s.dirty.addKey(store.CacheKey{Counter: t.Counter, Item: t.Item})
			}
		}
		return nil
	})
	return changed, err
}

func (c *conn) setStartingTotal(ctx context.Context, t store.StartingTotal, event likes.EventID) (changed bool, err error) {
	var old int64
	c.bindKey(t.Key)
	c.bindBytes(event[:])
	err = c.query(ctx, selectStartingTotal, 1, func(v []driver.Value) { old = store.StartingTotalAt(instant(v[0])) })
	if err != nil || old == t.N {
		return false, err
	}
	c.bindKey(t.Key)
	c.bindBytes(event[:])
	c.bind(t.At().UnixMicro())
	if err := c.exec(ctx, upsertStartingTotal, 1); err != nil {
		return false, err
	}
	c.recorder.add(outbox.Counted(store.Add{Key: t.Key, Event: event, At: t.At()}))
	c.written.items = append(c.written.items, t.Item)
	c.bindKey(t.Key)
	c.bind(t.N - old)
	return true, c.exec(ctx, addToCounter, 1)
}
