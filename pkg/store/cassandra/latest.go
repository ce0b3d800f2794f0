package cassandra

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/gocql/gocql"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/listing"
)

// The table item_latest holds the current likes from item_likes, ordered by time. Both tables have the same partition key,
// so one batch writes them at once.
const (
	latestTable  = "item_latest"
	insertLatest = "INSERT INTO item_latest (counter, item_type, item_id, stripe, liked_at, user_id) VALUES (?, ?, ?, ?, ?, ?) USING TIMESTAMP ?"
	ofLatest     = ofItem + " AND stripe = ? AND liked_at = ? AND user_id = ?"

	// maxScanned limits the edges of an item that are read while item_latest is incomplete.
	maxScanned = 10_000
)

// previous reads the state of each edge before its write in rs, which tells the row of item_latest to delete.
func (s *Store) previous(ctx context.Context, rs []store.SlotEdge) ([]likes.Register, error) {
	edges, old := make([]likes.Edge, len(rs)), make([]likes.Register, len(rs))
	for i, r := range rs {
		edges[i] = r.Edge
	}
	if err := s.Get(ctx, edges, old); err != nil {
		return nil, err
	}
	now := make(map[likes.Edge]likes.Register, len(rs)) // rs may contain the same edge twice
	for i, r := range rs {
		if earlier, ok := now[r.Edge]; ok {
			old[i] = earlier
		}
		now[r.Edge], _ = old[i].Replay(r.Liked && r.Clock != store.Gone, r.Clock, r.LikedAt)
	}
	return old, nil
}

// putByTime adds statements to the batch that update the edge's row in item_latest.
func (s *Store) putByTime(batch *gocql.Batch, r store.SlotEdge, old likes.Register) {
	of, gone := s.stripeOf(r.Edge), r.Clock == store.Gone
	if _, newer := old.Replay(r.Liked, r.Clock, r.LikedAt); !newer && !gone {
		return
	}
	if old.Liked && (gone || !r.Liked || old.LikedAt.UnixMicro() != r.LikedAt.UnixMicro()) {
		batch.Query("DELETE FROM item_latest USING TIMESTAMP ?"+ofLatest,
			append([]any{int64(old.Clock)}, itemArgs(of.Key, of.n, old.LikedAt.UnixMicro(), int64(r.User))...)...)
	}
	if r.Liked && !gone {
		batch.Query(insertLatest, itemArgs(of.Key, of.n, r.LikedAt.UnixMicro(), int64(r.User), int64(r.Clock))...)
	}
}

// DropHidden implements [store.Registers]. Nothing tells the times of the rows, so it reads the edge's whole partition.
func (s *Store) DropHidden(ctx context.Context, e likes.Edge) (found bool, err error) {
	const page = "SELECT liked_at, user_id FROM item_latest" + ofItem + " AND stripe = ? AND (liked_at, user_id) < (?, ?) LIMIT ?"
	of := s.stripeOf(e)
	at, user := int64(math.MaxInt64), int64(0)

	for more := true; more && err == nil; {
		err = s.do(ctx, "erase a user's likes", likes.ErrUncertain, 1, func(ctx context.Context, on *gocql.Session, _ int) error {
			rows := on.Query(page, itemArgs(of.Key, of.n, at, user, likes.MaxPage)...).WithContext(ctx).Iter()
			more = false
			for rowAt, rowUser := at, user; rows.Scan(&rowAt, &rowUser); at, user = rowAt, rowUser {
				more = true
				if likes.UserID(rowUser) != e.User {
					continue
				}

				found = true
				err := on.Query("DELETE FROM item_latest"+usingMaxTimestamp+ofLatest, itemArgs(of.Key, of.n, rowAt, rowUser)...).WithContext(ctx).Exec()
				if err != nil {
					return errors.Join(err, rows.Close())
				}
			}
			return rows.Close()
		})
	}
	return found, err
}

// LatestLikers implements [store.Registers]. Each statement reads all stripes of a few items of one type, and the
// statements run at the same time.
func (s *Store) LatestLikers(ctx context.Context, c likes.Counter, items []likes.Item, after likes.Member, limit int) ([][]likes.Member, error) {
	filled, err := s.isFilled(ctx)
	if err != nil {
		return nil, err
	}
	if !filled {
		return s.scanLatest(ctx, c, items, after, limit)
	}

	const cql = "SELECT item_id, liked_at, user_id FROM item_latest WHERE counter = ? AND item_type = ? AND item_id IN ? AND stripe IN ? " +
		"AND (liked_at, user_id) < (?, ?) PER PARTITION LIMIT ?"
	stripes := s.allStripes()
	groups := latestReads(items, len(stripes))
	pages := make([][]likes.Member, len(items))
	err = s.readLikers(ctx, "read the latest likers", len(groups), func(ctx context.Context, on *gocql.Session, g int) error {
		itemType := items[groups[g][0]].Type
		ids := make([]int64, len(groups[g]))
		for n, i := range groups[g] {
			ids[n] = int64(items[i].ID)
		}

		// Without paging, Cassandra reads the partitions at the same time.
		first := stripe{Key: store.Key{Counter: c, Item: items[groups[g][0]]}}
		query := on.Query(cql, int16(c), int16(itemType), ids, stripes, after.LikedAt.UnixMicro(), int64(after.Edge.User), limit)
		rows := query.RoutingKey(first.routingKey()).PageSize(0).WithContext(ctx).Iter()
		found := map[likes.ItemID][]likes.Member{}
		for id, at, user := int64(0), int64(0), int64(0); rows.Scan(&id, &at, &user); {
			e := likes.Edge{Counter: c, Item: likes.Item{Type: itemType, ID: likes.ItemID(id)}, User: likes.UserID(user)}
			found[e.Item.ID] = append(found[e.Item.ID], likes.Member{Edge: e, LikedAt: time.UnixMicro(at).UTC()})
		}

		for _, i := range groups[g] {
			all := slices.SortedFunc(slices.Values(found[items[i].ID]), listing.Newest)
			pages[i] = all[:min(len(all), limit)]
		}
		return rows.Close()
	})
	return pages, err
}

// latestReads divides the items among statements, each of which reads all their stripes.
func latestReads(items []likes.Item, stripes int) [][]int {
	return byPartition(len(items), max(1, perStatement/stripes), func(i int) likes.ItemType { return items[i].Type })
}

// scanLatest is LatestLikers for a keyspace that [FillByTime] has yet to index. It reads all edges of each item.
func (s *Store) scanLatest(ctx context.Context, c likes.Counter, items []likes.Item, after likes.Member, limit int) ([][]likes.Member, error) {
	pages := make([][]likes.Member, len(items))
	for i, item := range items {
		rs, more, err := s.ByItem(ctx, store.Key{Counter: c, Item: item}, 0, maxScanned)
		if err != nil {
			return nil, err
		}
		if more {
			return nil, likes.Errorf(likes.ErrInvalid, "order: latest needs an index for an item with more than %d likers; run `likectl schema up` to complete it", maxScanned)
		}

		var liked []likes.Member
		for _, r := range rs {
			if r.Liked {
				liked = append(liked, likes.Member{Edge: r.Edge, LikedAt: r.LikedAt})
			}
		}
		after.Edge.Counter, after.Edge.Item = c, item
		pages[i] = listing.KeepNewest(nil, liked, after, limit)
	}
	return pages, nil
}
