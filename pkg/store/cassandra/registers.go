package cassandra

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/gocql/gocql"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

const (
	ofItem = " WHERE counter = ? AND item_type = ? AND item_id = ?"
	ofUser = " WHERE user_id = ? AND counter = ?"

	// perStatement limits the rows per partition in one read or batch, and the partitions of one read. It stays below
	// Cassandra's batch size warning, and within the guardrails that the manual allows.
	perStatement = 64
)

// stripe is a partition of item_likes.
type stripe struct {
	store.Key
	n int
}

func (s *Store) stripeOf(e likes.Edge) stripe {
	return stripe{store.KeyOf(e), shard.Stripe(e.User, s.cfg.Stripes)}
}

func (s *Store) allStripes() []int {
	stripes := make([]int, max(1, s.cfg.Stripes))
	for i := range stripes {
		stripes[i] = i
	}
	return stripes
}

func itemArgs(k store.Key, more ...any) []any {
	return append([]any{int16(k.Counter), int16(k.Item.Type), int64(k.Item.ID)}, more...)
}

// get reads edges with one statement per group. Each group is a list of indexes into edges.
func (s *Store) get(ctx context.Context, edges []likes.Edge, groups [][]int, out []likes.Register, statement func(*gocql.Session, []int) *gocql.Query) error {
	return s.do(ctx, "read edges", likes.ErrUnavailable, len(groups), func(ctx context.Context, on *gocql.Session, g int) error {
		rs, err := collect(statement(on, groups[g]).WithContext(ctx).Iter())
		for _, i := range groups[g] {
			out[i] = likes.Register{}
			if at := slices.IndexFunc(rs, func(r store.SlotEdge) bool { return r.Edge == edges[i] }); at >= 0 {
				out[i] = rs[at].Register
			}
		}
		return err
	})
}

// Get implements [store.Registers]. A statement that covers several items reads every combination of those items
// and the requested users. Get discards the extra rows.
func (s *Store) Get(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	type common struct {
		stripe
		node *gocql.HostInfo
	}
	groups := combine(byPartition(len(edges), perStatement, func(i int) stripe { return s.stripeOf(edges[i]) }), sharedPartitions, func(i int) common {
		of := s.stripeOf(edges[i])
		node := s.nodeOf(of.routingKey())
		of.Item.ID = 0
		return common{of, node}
	})
	return s.get(ctx, edges, groups, out, func(on *gocql.Session, group []int) *gocql.Query {
		items, users := make([]int64, len(group)), make([]int64, len(group))
		for n, i := range group {
			items[n] = int64(edges[i].Item.ID)
			users[n] = int64(edges[i].User)
		}
		of := s.stripeOf(edges[group[0]])
		// Without paging, Cassandra reads the partitions at the same time.
		return on.Query(registerColumns+"item_likes WHERE counter = ? AND item_type = ? AND item_id IN ? AND stripe = ? AND user_id IN ?",
			int16(of.Counter), int16(of.Item.Type), slices.Compact(items), of.n, users).RoutingKey(of.routingKey()).PageSize(0)
	})
}

// GetOfUser implements [store.Registers].
func (s *Store) GetOfUser(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error {
	edges := make([]likes.Edge, len(items))
	for i, item := range items {
		edges[i] = likes.Edge{Counter: c, Item: item, User: user}
	}
	groups := byPartition(len(items), perStatement, func(i int) likes.ItemType { return items[i].Type })
	return s.get(ctx, edges, groups, out, func(on *gocql.Session, group []int) *gocql.Query {
		ids := make([]int64, len(group))
		for n, i := range group {
			ids[n] = int64(items[i].ID)
		}
		return on.Query(registerColumns+"user_likes"+ofUser+" AND item_type = ? AND item_id IN ?", int64(user), int16(c), int16(items[group[0]].Type), ids)
	})
}

// Put implements [store.Registers]. It sends unlogged batches, in which the rows of one partition are
// a single write to its replicas.
func (s *Store) Put(ctx context.Context, rs []store.SlotEdge, old ...likes.Register) (err error) {
	if old == nil {
		if old, err = s.previous(ctx, rs); err != nil {
			return err
		}
	}

	live := slices.DeleteFunc(slices.Clone(rs), func(r store.SlotEdge) bool { return r.Clock == store.Gone })
	items := byPartition(len(rs), perStatement, func(i int) stripe { return s.stripeOf(rs[i].Edge) })
	users := byPartition(len(live), perStatement, func(i int) likes.UserID { return live[i].User })

	// A request costs Cassandra several times as much as a row, so combine the rows into a few requests. Do not combine
	// them into just one: each partition in a request may wait for a separate sync of the commit log.
	const requests = 4
	perRequest := min((len(items)+len(users)+requests-1)/requests, sharedPartitions)
	items = combine(items, perRequest, func(i int) *gocql.HostInfo { return s.nodeOf(s.stripeOf(rs[i].Edge).routingKey()) })
	users = combine(users, perRequest, func(i int) *gocql.HostInfo { return s.nodeOf(userRoutingKey(live[i].User)) })

	return s.do(ctx, "write edges", likes.ErrUncertain, len(items)+len(users), func(ctx context.Context, on *gocql.Session, g int) error {
		batch := on.NewBatch(gocql.UnloggedBatch).WithContext(ctx)
		if g < len(items) {
			for _, i := range items[g] {
				s.putByItem(batch, rs[i])
				s.putByTime(batch, rs[i], old[i])
			}
		} else {
			for _, i := range users[g-len(items)] {
				r := live[i]
				batch.Query("INSERT INTO user_likes (counter, item_type, item_id, user_id, state) VALUES (?, ?, ?, ?, ?) USING TIMESTAMP ?",
					itemArgs(s.stripeOf(r.Edge).Key, int64(r.User), stateOf(r.Register), int64(r.Clock))...)
			}
		}

		if only := batch.Entries[0]; batch.Size() == 1 { // a plain statement is cheaper than a batch of one
			return on.Query(only.Stmt, only.Args...).WithContext(ctx).Exec()
		}
		return on.ExecuteBatch(batch)
	})
}

func (s *Store) putByItem(batch *gocql.Batch, r store.SlotEdge) {
	of := s.stripeOf(r.Edge)
	if r.Clock == store.Gone {
		batch.Query("DELETE FROM item_likes"+usingMaxTimestamp+ofItem+" AND stripe = ? AND user_id = ?", itemArgs(of.Key, of.n, int64(r.User))...)
		return
	}
	batch.Query("INSERT INTO item_likes (counter, item_type, item_id, stripe, user_id, state) VALUES (?, ?, ?, ?, ?, ?) USING TIMESTAMP ?",
		itemArgs(of.Key, of.n, int64(r.User), stateOf(r.Register), int64(r.Clock))...)
}

// usingMaxTimestamp is a CQL clause that makes a deletion permanent. Its timestamp is above that of every write, including writes
// in flight.
const usingMaxTimestamp = " USING TIMESTAMP 9223372036854775806"

// ByItem implements [store.Registers] with one statement over all stripes of the item. Users are spread evenly over the
// stripes, so each stripe is asked for a little more than an equal share of the limit. A stripe that returns its full
// share may have more rows. The page then ends at that stripe's last returned row, so that no user is skipped.
// Without paging, Cassandra reads the stripes at the same time.
func (s *Store) ByItem(ctx context.Context, k store.Key, after likes.UserID, limit int) (rs []store.SlotEdge, more bool, err error) {
	stripes := s.allStripes()
	each := limit*5/4/len(stripes) + 8
	err = s.readLikers(ctx, "read likers", 1, func(ctx context.Context, on *gocql.Session, _ int) (err error) {
		const cql = registerColumns + "item_likes" + ofItem + " AND stripe IN ? AND user_id > ? PER PARTITION LIMIT ?"
		rs, err = collect(on.Query(cql, itemArgs(k, stripes, int64(after), each)...).PageSize(0).WithContext(ctx).Iter())
		return err
	})
	slices.SortFunc(rs, func(a, b store.SlotEdge) int { return cmp.Compare(a.User, b.User) })
	clear(stripes) // reuse the slice to count the rows of each stripe
	for i, r := range rs {
		n := s.stripeOf(r.Edge).n
		stripes[n]++
		cutAtLimit := i+1 == limit && len(rs) > limit
		if stripes[n] == each || cutAtLimit {
			return rs[:i+1], true, err
		}
	}
	return rs, false, err
}

// ByUser implements [store.Registers].
func (s *Store) ByUser(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) (rs []store.SlotEdge, err error) {
	const what, from = "read a user's likes", registerColumns + "user_likes" + ofUser
	if after != (likes.Item{}) {
		rs, err = s.query(ctx, what, from+" AND item_type = ? AND item_id < ? LIMIT ?", int64(user), int16(c), int16(after.Type), int64(after.ID), limit)
	}
	if err != nil || len(rs) == limit {
		return rs, err
	}
	rest, err := s.query(ctx, what, from+" AND item_type > ? LIMIT ?", int64(user), int16(c), int16(after.Type), limit-len(rs))
	return append(rs, rest...), err
}

// DropUser implements [store.Registers] with range deletions, because a tombstone for each row would make
// Cassandra refuse to read a user who had many likes.
//
// The deletions have the timestamp of the newest row, and so hide no later like. After a failover has lost the erasure,
// the user can like again, and the repeated erasure must find those likes here.
func (s *Store) DropUser(ctx context.Context, c likes.Counter, user likes.UserID, through likes.Item, newest likes.Clock) error {
	if through == (likes.Item{}) {
		through = likes.Item{Type: math.MaxInt16}
	}
	ranges := []struct {
		where string
		args  []any
	}{
		{ofUser + " AND item_type < ?", []any{int64(user), int16(c), int16(through.Type)}},
		{ofUser + " AND item_type = ? AND item_id >= ?", []any{int64(user), int16(c), int16(through.Type), int64(through.ID)}},
	}

	return s.do(ctx, "erase a user's likes", likes.ErrUncertain, len(ranges), func(ctx context.Context, on *gocql.Session, i int) error {
		r := ranges[i]
		args := append([]any{int64(newest)}, r.args...)
		return on.Query("DELETE FROM user_likes USING TIMESTAMP ?"+r.where, args...).WithContext(ctx).Exec()
	})
}
