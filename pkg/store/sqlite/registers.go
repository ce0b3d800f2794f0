package sqlite

import (
	"context"
	"database/sql/driver"
	"encoding/json"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	fromRegisters = "SELECT counter, item_type, item_id, user_id, liked, clock, liked_at FROM registers WHERE "
	// Together, ofUser and afterItem select a user's edges that follow a given item. The zero item comes before all others.
	ofUser    = "user_id = ?4 AND counter = ?1 AND "
	afterItem = "(item_type > ?2 OR item_type = ?2 AND item_id < ?3)"

	getRegister statement = fromRegisters + ofKey + " AND user_id = ?4 AND gone <= ?5"
	putRegister statement = `INSERT INTO registers (counter, item_type, item_id, user_id, clock, liked_at, liked) VALUES (?,?,?,?,?,?,?)
		ON CONFLICT DO UPDATE SET clock = excluded.clock, liked_at = excluded.liked_at, liked = excluded.liked
		WHERE excluded.clock > clock OR excluded.clock = clock AND liked > excluded.liked`
	hideRegister    statement = "UPDATE registers SET gone = 1 WHERE" + ofKey + " AND user_id = ?4"
	registersByItem statement = fromRegisters + ofKey + " AND user_id > ?4 AND NOT gone ORDER BY user_id LIMIT ?5"
	registersByUser statement = fromRegisters + ofUser + "item_type >= ?2 AND " + afterItem + " ORDER BY item_type, item_id DESC LIMIT ?5"
	registersOfUser statement = fromRegisters + "user_id = ? LIMIT ?"
	dropRegisters   statement = "DELETE FROM registers WHERE " + ofUser + "(?2 = 0 OR NOT " + afterItem + ")"
	scanRegisters   statement = fromRegisters + "(counter, item_type, item_id, user_id) > (?,?,?,?) ORDER BY 1, 2, 3, 4 LIMIT ?"
	scanItems       statement = "SELECT DISTINCT counter, item_type, item_id FROM registers WHERE (counter, item_type, item_id) > (?,?,?) ORDER BY 1, 2, 3 LIMIT ?"
)

// registers stands in for Cassandra when tier 4 is embedded.
type registers struct{ s *Store }

// EdgeRegisters returns the file's [store.Registers].
func (s *Store) EdgeRegisters() store.Registers { return registers{s} }

func slotEdgeOf(v []driver.Value) store.SlotEdge {
	k := keyOf(v)
	return store.SlotEdge{Edge: likes.Edge{Counter: k.Counter, Item: k.Item, User: likes.UserID(number(v[3]))}, Register: register(v[4], v[5], v[6])}
}

func edgeArgs(e likes.Edge, more ...int64) []int64 {
	return append(keyArgs(store.KeyOf(e), int64(e.User)), more...)
}

func (r registers) get(ctx context.Context, edge func(int) likes.Edge, withGone bool, out []likes.Register) error {
	clear(out)
	return r.s.snapshot(ctx, "read registers", func(c *conn) (err error) {
		for i := 0; err == nil && i < len(out); i++ {
			c.bind(edgeArgs(edge(i), number01(withGone))...)
			err = c.query(ctx, getRegister, 1, func(v []driver.Value) { out[i] = slotEdgeOf(v).Register })
		}
		return err
	})
}

func (r registers) Get(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	return r.get(ctx, func(i int) likes.Edge { return edges[i] }, false, out[:len(edges)])
}

func (r registers) GetOfUser(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error {
	return r.get(ctx, func(i int) likes.Edge { return likes.Edge{Counter: c, Item: items[i], User: user} }, true, out[:len(items)])
}

func (r registers) Put(ctx context.Context, rs []store.SlotEdge, _ ...likes.Register) error {
	return r.s.write(ctx, "write registers", func(ctx context.Context, w *conn) error {
		for _, e := range rs {
			st := hideRegister
			if w.bind(edgeArgs(e.Edge)...); e.Clock != store.Gone {
				st = putRegister
				w.bind(int64(e.Clock), e.LikedAt.UnixMicro(), number01(e.Liked))
			}
			if err := w.exec(ctx, st, 1); err != nil {
				return err
			}
		}
		return nil
	})
}

func (r registers) ByItem(ctx context.Context, k store.Key, after likes.UserID, limit int) ([]store.SlotEdge, bool, error) {
	rs, err := list(ctx, r.s, "read likers", registersByItem, slotEdgeOf, keyArgs(k, int64(after), int64(limit)+1)...)
	return rs[:min(len(rs), limit)], len(rs) > limit, err
}

func (r registers) ByUser(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) ([]store.SlotEdge, error) {
	return list(ctx, r.s, "read a user's likes", registersByUser, slotEdgeOf, edgeArgs(likes.Edge{Counter: c, Item: after, User: user}, int64(limit))...)
}

func (r registers) UserEdges(ctx context.Context, user likes.UserID, limit int) ([]store.SlotEdge, error) {
	return list(ctx, r.s, "read a user's edges", registersOfUser, slotEdgeOf, int64(user), int64(limit))
}

func (r registers) DropUser(ctx context.Context, c likes.Counter, user likes.UserID, through likes.Item, _ likes.Clock) error {
	return r.s.write(ctx, "erase a user's likes", func(ctx context.Context, w *conn) error {
		w.bind(edgeArgs(likes.Edge{Counter: c, Item: through, User: user})...)
		return w.exec(ctx, dropRegisters, 1)
	})
}

// DropHidden has nothing to do, because a deletion hides no later row here.
func (registers) DropHidden(context.Context, likes.Edge) (bool, error) { return false, nil }

func (r registers) Scan(ctx context.Context, cursor []byte, limit int) (rs []store.SlotEdge, next []byte, err error) {
	var after likes.Edge
	if cursor != nil {
		if err := json.Unmarshal(cursor, &after); err != nil {
			return nil, nil, likes.Errorf(likes.ErrInvalid, "the cursor is not of this store: %w", err)
		}
	}
	if rs, err = list(ctx, r.s, "scan registers", scanRegisters, slotEdgeOf, edgeArgs(after, int64(limit))...); len(rs) == limit {
		next, err = json.Marshal(rs[limit-1].Edge)
	}
	return rs, next, err
}

func (r registers) ScanItems(ctx context.Context, after store.Key, limit int) ([]store.Key, error) {
	after, _ = after.Whole()
	keys, err := list(ctx, r.s, "scan items", scanItems, keyOf, keyArgs(after, int64(limit))...)
	for i := range keys {
		keys[i] = keys[i].Shard(0)
	}
	return keys, err
}

func (r registers) Ping(ctx context.Context) error {
	_, err := r.ScanItems(ctx, store.Key{}, 1)
	return err
}
