package postgres

import (
	"context"
	"math"

	"github.com/jackc/pgx/v5"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	userSetStatement = "likectl_user_set"
	// The ORDER BY clause makes the planner use the index of edges by user. A user without edges gives a row only
	// if erased, with nulls for the edge.
	userSetSQL = `
select e.*, n from unnest($1::bigint[], $5::uuid[]) with ordinality as w(u, hash, n) left join lateral (
	select item_type, item_id, liked, clock, liked_at, counter from edges
	where user_id = w.u and counter between $2::smallint and $3::smallint order by item_type, item_id desc limit $4::bigint) e on true
where e.liked is not null or (select true from erasures where user_hash = w.hash)`
)

// UserEdges implements [store.SetSource].
func (s *Store) UserEdges(ctx context.Context, user likes.UserID, limit int) ([]store.SlotEdge, error) {
	var out [1][]store.SlotEdge
	err := s.UsersEdges(ctx, []likes.UserID{user}, limit, out[:], make([]bool, 1))
	return out[0], err
}

// UsersEdges is UserEdges for several users, with one statement. It also reports which users without edges are erased.
func (s *Store) UsersEdges(ctx context.Context, users []likes.UserID, limit int, out [][]store.SlotEdge, erased []bool) error {
	clear(out)
	return s.read(ctx, "read a user's edges", userSetStatement, func(p *params) {
		p.int8s(len(users), func(i int) int64 { return int64(users[i]) })
		p.int2(0) // all counters
		p.int2(math.MaxInt16)
		p.int8(int64(limit))
		p.uuids(len(users), func(i int) [16]byte { return s.hash(users[i]) })
	}, func(row [][]byte) {
		i := bigint(row[6]) - 1
		if row[0] == nil {
			erased[i] = true
			return
		}
		out[i] = append(out[i], userEdge(users[i], row))
	})
}

// userEdge decodes a row of userSetSQL.
func userEdge(user likes.UserID, row [][]byte) store.SlotEdge {
	item := likes.Item{Type: likes.ItemType(smallint(row[0])), ID: likes.ItemID(bigint(row[1]))}
	return store.SlotEdge{
		Edge:     likes.Edge{Counter: likes.Counter(smallint(row[5])), Item: item, User: user},
		Register: likes.Register{Liked: boolean(row[2]), Clock: likes.Clock(bigint(row[3])), LikedAt: timestamp(row[4])},
	}
}

// SetGeneration implements [store.SetSource].
func (s *Store) SetGeneration(ctx context.Context) (n int64, err error) {
	err = s.smallRead(ctx, "read the generation of users' sets", func(ctx context.Context) error {
		return s.pool.QueryRow(ctx, "select last_value from likectl_set_generation").Scan(&n)
	})
	return n, err
}

// outdateEdgesSQL fires the trigger that sets likectl_set_generation to the time. Only its owner may write the sequence.
const outdateEdgesSQL = "set local likectl.announces = off; delete from cache_dirty where false"

// OutdateEdges advances the [Store.SetGeneration], which ends all cached edges.
func (s *Store) OutdateEdges(ctx context.Context) error {
	if !s.cached {
		return nil
	}
	return s.transact(ctx, "outdate the cached edges", func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, outdateEdgesSQL)
		return err
	})
}
