package sqlite

import (
	"context"
	"database/sql/driver"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

const (
	selectItem statement = `SELECT ` + itemColumns + ` FROM items WHERE item_type = ? AND item_id = ?`

	insertBlock     statement = "INSERT INTO blocks (blocker_id, blocked_id) VALUES (?,?) ON CONFLICT DO NOTHING RETURNING 1"
	deleteBlock     statement = "DELETE FROM blocks WHERE blocker_id = ? AND blocked_id = ? RETURNING 1"
	insertItemBlock statement = `INSERT INTO item_blocks (item_type, item_id, blocked_id) VALUES (?,?,?)
		ON CONFLICT DO NOTHING RETURNING 1`
	deleteItemBlock statement = "DELETE FROM item_blocks WHERE item_type = ? AND item_id = ? AND blocked_id = ? RETURNING 1"
	insertFollow    statement = "INSERT INTO follows (follower_id, followee_id) VALUES (?,?) ON CONFLICT DO NOTHING RETURNING 1"
	deleteFollow    statement = "DELETE FROM follows WHERE follower_id = ? AND followee_id = ? RETURNING 1"
)

const (
	// Always make five lookups per item, so that timing does not reveal private items.
	selectFacts statement = `SELECT k.column1,
			(SELECT count(*) FROM follows WHERE follower_id = v.id AND followee_id = coalesce(i.owner_id, 0)),
			(SELECT count(*) FROM item_blocks WHERE item_type = k.column2 AND item_id = k.column3 AND blocked_id = v.id)
			+ (SELECT count(*) FROM blocks WHERE blocker_id = coalesce(i.owner_id, 0) AND blocked_id = v.id)
			+ (SELECT count(*) FROM blocks WHERE blocker_id = v.id AND blocked_id = coalesce(i.owner_id, 0)),
			` + itemColumns + `
		FROM (SELECT ? AS id) AS v CROSS JOIN (VALUES {(#,?,?)}) AS k
		LEFT JOIN items AS i ON i.item_type = k.column2 AND i.item_id = k.column3`

	selectRestricts statement = "SELECT EXISTS (SELECT 1 FROM items) OR EXISTS (SELECT 1 FROM item_blocks)"

	selectBlocked statement = `SELECT k.column1,
			(SELECT count(*) FROM blocks WHERE blocker_id = v.id AND blocked_id = k.column2)
			+ (SELECT count(*) FROM blocks WHERE blocker_id = k.column2 AND blocked_id = v.id)
		FROM (SELECT ? AS id) AS v CROSS JOIN (VALUES {(#,?)}) AS k`

	// In this query, state 1 means that the item is live.
	selectGiven statement = `SELECT e.counter, count(*) FROM edges AS e INDEXED BY edges_by_user
		LEFT JOIN items AS i ON i.item_type = e.item_type AND i.item_id = e.item_id
		WHERE e.user_id = ? AND e.liked = 1 AND coalesce(i.state, 1) = 1 GROUP BY e.counter`

	selectNotLive statement = "SELECT 1 FROM items WHERE item_type = ? AND item_id = ? AND state <> 1"

	// The query reads one counter at a time, which avoids sorting rows into groups.
	selectReceived statement = `SELECT sum(c.count * (1 - i.hide_counts)), sum(c.count * i.hide_counts)
		FROM items AS i INDEXED BY items_by_owner
		CROSS JOIN counters AS c ON c.counter = ? AND c.item_type = i.item_type AND c.item_id = i.item_id
		WHERE i.owner_id = ? AND i.owner_id > 0 AND i.state = 1`

	selectOwned statement = `SELECT item_type, item_id, ` + itemColumns + ` FROM items INDEXED BY items_by_owner
		WHERE owner_id = ? AND owner_id > 0 AND (item_type, item_id) > (?, ?) AND state = 1
		ORDER BY item_type, item_id LIMIT ?`
)

// PutItem implements [store.Catalog].
func (s *Store) PutItem(ctx context.Context, c store.ItemChange) (now visibility.Item, changed bool, err error) {
	if err := c.Validate(); err != nil {
		return visibility.Item{}, false, err
	}
	err = s.writeUnlessErased(ctx, "put an item", c.Names(), func(ctx context.Context, w *conn) error {
		var was visibility.Item
		w.bindItem(c.Item)
		err := w.query(ctx, selectItem, 1, func(v []driver.Value) { was = decodeItem(c.Item, v) })
		now = c.Over(was)
		changed = now != was
		if err != nil || !changed {
			return err
		}
		return w.storeItems(ctx, upsertItems, []visibility.Item{now})
	})
	if err != nil {
		return visibility.Item{}, false, err
	}
	return now, changed, nil
}

// PutBlock implements [store.Catalog].
func (s *Store) PutBlock(ctx context.Context, b store.Block, on bool) (bool, error) {
	if err := b.Validate(); err != nil {
		return false, err
	}
	if b.Blocker > 0 {
		return s.put(ctx, "put a block", store.Named(on, b.Names()), choose(on, insertBlock, deleteBlock), int64(b.Blocker), int64(b.Blocked))
	}
	return s.put(ctx, "put a block of an item", store.Named(on, b.Names()), choose(on, insertItemBlock, deleteItemBlock),
		int64(b.Item.Type), int64(b.Item.ID), int64(b.Blocked))
}

// PutFollow implements [store.Catalog].
func (s *Store) PutFollow(ctx context.Context, f store.Follow, on bool) (bool, error) {
	if err := f.Validate(); err != nil {
		return false, err
	}
	return s.put(ctx, "put a follow", store.Named(on, f.Names()), choose(on, insertFollow, deleteFollow), int64(f.Follower), int64(f.Followee))
}

func choose(on bool, put, remove statement) statement {
	if on {
		return put
	}
	return remove
}

// writeUnlessErased runs work in a write transaction. It fails instead if any of the given users has been erased.
func (s *Store) writeUnlessErased(ctx context.Context, op string, names []likes.UserID, work func(context.Context, *conn) error) error {
	var refused error
	err := s.write(ctx, op, func(ctx context.Context, w *conn) error {
		for _, user := range names {
			if hash := s.HashUser(user); s.erasedFilter.mayHave(hash) {
				if _, gone, err := w.erasure(ctx, hash); err != nil {
					return err
				} else if gone {
					refused = likes.ErasedError(user)
					return refused
				}
			}
		}
		return work(ctx, w)
	})
	if refused != nil {
		return refused // an invalid request, not a database failure
	}
	return err
}

// put runs a statement that returns a row if it changed anything.
func (s *Store) put(ctx context.Context, op string, names []likes.UserID, stmt statement, key ...int64) (bool, error) {
	changed := false
	err := s.writeUnlessErased(ctx, op, names, func(ctx context.Context, w *conn) error {
		w.bind(key...)
		return w.query(ctx, stmt, 1, func([]driver.Value) { changed = true })
	})
	return changed && err == nil, err
}

// Facts implements [store.Catalog] with one query.
func (s *Store) Facts(ctx context.Context, viewer likes.UserID, items []likes.Item, out []visibility.Facts) error {
	if err := store.CheckFacts(viewer, items); err != nil || len(items) == 0 {
		return err
	}
	const columns = 2
	out = out[:len(items)]
	return s.read(ctx, "read facts about items", func(r *conn) error {
		r.bind(int64(viewer))
		for _, item := range items {
			r.bindItem(item)
		}
		rows := padded(len(items))
		r.bindNulls((rows - len(items)) * columns)
		return r.query(ctx, selectFacts, rows, func(v []driver.Value) {
			n := number(v[0])
			if n >= int64(len(out)) {
				return
			}
			var f visibility.Facts
			if row := v[3:]; row[0] != nil {
				f = decodeItem(items[n], row).Facts()
			}
			f.Follows = number(v[1]) != 0
			f.Blocked = number(v[2]) != 0
			out[n] = f
		})
	})
}

// Restricts implements [store.Catalog].
func (s *Store) Restricts(ctx context.Context) (any bool, err error) {
	err = s.read(ctx, "check for restrictions", func(r *conn) error {
		return r.query(ctx, selectRestricts, 1, func(v []driver.Value) { any = number(v[0]) != 0 })
	})
	return any, err
}

// Blocked implements [store.Catalog] with one query.
func (s *Store) Blocked(ctx context.Context, viewer likes.UserID, users []likes.UserID, out []bool) error {
	if err := store.CheckBlocked(viewer, users); err != nil || len(users) == 0 {
		return err
	}
	out = out[:len(users)]
	return s.read(ctx, "read blocks of users", func(r *conn) error {
		r.bind(int64(viewer))
		for _, user := range users {
			r.bind(int64(user))
		}
		rows := padded(len(users))
		r.bindNulls(rows - len(users))
		return r.query(ctx, selectBlocked, rows, func(v []driver.Value) {
			if n := number(v[0]); n < int64(len(out)) {
				out[n] = number(v[1]) != 0
			}
		})
	})
}

// Totals implements [store.Catalog]. Its cost grows with the number of items that the user likes and owns.
func (s *Store) Totals(ctx context.Context, user likes.UserID) (store.Totals, error) {
	if err := likes.CheckUser(user); err != nil {
		return store.Totals{}, err
	}
	counters, err := tables.CountersIn(ctx, s)
	if err != nil {
		return store.Totals{}, err
	}

	t := store.NewTotals()
	err = s.snapshot(ctx, "add up a user's totals", func(r *conn) error {
		r.bind(int64(user))
		err := r.query(ctx, selectGiven, 1, func(v []driver.Value) { t.Given[likes.Counter(number(v[0]))] = number(v[1]) })
		if err != nil {
			return err
		}

		for _, c := range counters {
			r.bind(int64(c), int64(user))
			err := r.query(ctx, selectReceived, 1, func(v []driver.Value) {
				if n := number(v[0]); n != 0 {
					t.Received[c] = n
				}
				if n := number(v[1]); n != 0 {
					t.ReceivedHidden[c] = n
				}
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return store.Totals{}, err
	}
	return t, nil
}

// CountNotLive implements [store.Owner].
func (s *Store) CountNotLive(ctx context.Context, items []likes.Item) (n int64, err error) {
	err = s.snapshot(ctx, "count hidden and deleted items", func(r *conn) error {
		for _, item := range items {
			r.bindItem(item)
			if err := r.query(ctx, selectNotLive, 1, func([]driver.Value) { n++ }); err != nil {
				return err
			}
		}
		return nil
	})
	return n, err
}

// Owned implements [store.Owner].
func (s *Store) Owned(ctx context.Context, owner likes.UserID, after likes.Item, limit int) (items []visibility.Item, err error) {
	err = s.read(ctx, "read what a user owns", func(r *conn) error {
		r.bind(int64(owner))
		r.bindItem(after)
		r.bind(int64(limit))
		return r.query(ctx, selectOwned, 1, func(v []driver.Value) {
			item := likes.Item{Type: likes.ItemType(number(v[0])), ID: likes.ItemID(number(v[1]))} //nolint:gosec // the value was stored from this type
			items = append(items, decodeItem(item, v[2:]))
		})
	})
	return items, err
}

func (c *conn) bindItem(i likes.Item) { c.bind(int64(i.Type), int64(i.ID)) }
