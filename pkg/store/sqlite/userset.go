package sqlite

import (
	"context"
	"database/sql/driver"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const selectUserSet statement = `SELECT item_type, item_id, liked, clock, liked_at, counter FROM edges INDEXED BY edges_by_user
	WHERE user_id = ? LIMIT ?`

// UsersEdges is UserEdges for several users. It also reports which users without edges are erased.
func (s *Store) UsersEdges(ctx context.Context, users []likes.UserID, limit int, out [][]store.SlotEdge, erased []bool) (err error) {
	for i := 0; err == nil && i < len(users); i++ {
		if out[i], err = s.UserEdges(ctx, users[i], limit); err == nil && len(out[i]) == 0 {
			_, erased[i], err = s.Erasure(ctx, users[i])
		}
	}
	return err
}

// UserEdges implements [store.SetSource].
func (s *Store) UserEdges(ctx context.Context, user likes.UserID, limit int) (all []store.SlotEdge, err error) {
	err = s.read(ctx, "read a user's edges", func(r *conn) error {
		r.bind(int64(user), int64(limit))
		return r.query(ctx, selectUserSet, 1, func(v []driver.Value) {
			item := likes.Item{Type: likes.ItemType(number(v[0])), ID: likes.ItemID(number(v[1]))}
			all = append(all, store.SlotEdge{Edge: likes.Edge{Counter: likes.Counter(number(v[5])), Item: item, User: user}, Register: register(v[2], v[3], v[4])})
		})
	})
	return all, err
}

// SetGeneration implements [store.SetSource]. It can be kept in memory, because a SQLite file is never shared, and no
// cache entry outlasts the process.
func (s *Store) SetGeneration(context.Context) (int64, error) { return max(s.outdated.Load(), 1), nil }

// OutdateEdges advances the [Store.SetGeneration], which ends all cached edges.
func (s *Store) OutdateEdges(context.Context) error {
	s.outdated.Store(time.Now().UnixMicro())
	return nil
}
