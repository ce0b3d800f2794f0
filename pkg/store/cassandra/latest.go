package cassandra

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gocql/gocql"

	"likectl/pkg/base/progress/forecast"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/listing"
)

// latestTable names an optional table that holds the current likes from item_likes, ordered by time. A Store keeps the
// table up to date if the table exists when the Store first connects. Both tables have the same partition key, so one
// batch writes them at once.
const (
	latestTable  = "item_latest"
	createLatest = `CREATE TABLE IF NOT EXISTS %s.item_latest (
		counter smallint, item_type smallint, item_id bigint, stripe smallint, liked_at bigint, user_id bigint,
		PRIMARY KEY ((counter, item_type, item_id, stripe), liked_at, user_id)
	) WITH CLUSTERING ORDER BY (liked_at DESC, user_id DESC) AND compaction = {'class': 'LeveledCompactionStrategy'}`

	insertLatest = "INSERT INTO item_latest (counter, item_type, item_id, stripe, liked_at, user_id) VALUES (?, ?, ?, ?, ?, ?) USING TIMESTAMP ?"
	ofLatest     = ofItem + " AND stripe = ? AND liked_at = ? AND user_id = ?"
)

// filledRow is the key of a marker row that is written once item_latest is complete. It uses counter 0, which no
// real row has.
var filledRow = itemArgs(store.Key{}, 0, int64(0), int64(0))

// previous returns the state of each edge before its write in rs. Only the table item_latest needs these states, so
// previous returns nil if the keyspace lacks that table.
func (s *Store) previous(ctx context.Context, rs []store.SlotEdge) ([]likes.Register, error) {
	if !s.byTime.Load() {
		return nil, nil
	}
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

// LatestLikers implements [listing.ByTime] with one statement over all stripes.
func (s *Store) LatestLikers(ctx context.Context, c likes.Counter, item likes.Item, after likes.Member, limit int) (page []likes.Member, err error) {
	stripes := make([]int, max(1, s.cfg.Stripes))
	for i := range stripes {
		stripes[i] = i
	}
	err = s.readLikers(ctx, "read the latest likers", func(ctx context.Context, on *gocql.Session) error {
		rows := on.Query("SELECT liked_at, user_id FROM item_latest"+ofItem+" AND stripe IN ? AND (liked_at, user_id) < (?, ?) PER PARTITION LIMIT ?",
			itemArgs(store.Key{Counter: c, Item: item}, stripes, after.LikedAt.UnixMicro(), int64(after.Edge.User), limit)...).PageSize(0).WithContext(ctx).Iter()
		page = nil
		for at, user := int64(0), int64(0); rows.Scan(&at, &user); {
			page = append(page, likes.Member{Edge: likes.Edge{Counter: c, Item: item, User: likes.UserID(user)}, LikedAt: time.UnixMicro(at).UTC()})
		}
		return rows.Close()
	})
	slices.SortFunc(page, listing.Newest)
	return page[:min(len(page), limit)], err
}

// IndexByTime creates and fills the table that LatestLikers needs, and reports whether the table was missing or
// incomplete. A Store that was opened before the table existed does not update it, and must not write during this call.
// It reports to scan, and stops if that refuses the fill.
func IndexByTime(ctx context.Context, c Config, scan *forecast.Scan) (made bool, err error) {
	c.Timeout = max(c.Timeout, schemaTimeout)
	on, err := connect(c, c.Keyspace)
	if err != nil {
		return false, err
	}
	defer on.Close()
	err = on.Query(fmt.Sprintf(createLatest, c.Keyspace)).WithContext(ctx).Exec()
	if err == nil {
		err = on.Query("SELECT user_id FROM item_latest"+ofLatest, filledRow...).WithContext(ctx).Scan(new(int64))
	}
	if made = errors.Is(err, gocql.ErrNotFound); made {
		s := &Store{cfg: c}
		s.session.Store(on)
		if err = s.fillByTime(ctx, scan); err == nil {
			err = on.Query(insertLatest, append(slices.Clone(filledRow), time.Now().UnixMicro())...).WithContext(ctx).Exec()
		}
	}
	if errors.Is(err, forecast.ErrTooSlow) {
		return false, fmt.Errorf("index the likers of %v by time: %w", c, err)
	}
	if err != nil {
		return false, likes.Errorf(likes.ErrUncertain, "index the likers of %v by time; it is safe to run the command again: %w", c, err)
	}
	return made, nil
}

func (s *Store) fillByTime(ctx context.Context, scan *forecast.Scan) error {
	total, err := s.EstimateRows(ctx)
	scan.Expect(total)
	for cursor, more := []byte(nil), true; more && err == nil; more = len(cursor) > 0 {
		var rs []store.SlotEdge
		if rs, cursor, err = s.Scan(ctx, cursor, likes.MaxPage); err != nil {
			break
		}
		if err := scan.Add(len(rs)); err != nil {
			return err
		}
		rs = slices.DeleteFunc(rs, func(r store.SlotEdge) bool { return !r.Liked })
		err = s.do(ctx, "index edges", likes.ErrUncertain, len(rs), func(ctx context.Context, on *gocql.Session, i int) error {
			batch := on.NewBatch(gocql.UnloggedBatch).WithContext(ctx)
			s.putByTime(batch, rs[i], likes.Register{})
			return on.ExecuteBatch(batch)
		})
	}
	return err
}
