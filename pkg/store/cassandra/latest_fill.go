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
)

// filledRow is the key of a marker row that is written once item_latest is complete. It uses counter 0, which no
// real row has.
var filledRow = itemArgs(store.Key{}, 0, int64(0), int64(0))

func readFilled(ctx context.Context, on *gocql.Session, keyspace string) (bool, error) {
	err := on.Query(fmt.Sprintf("SELECT user_id FROM %s.item_latest"+ofLatest, keyspace), filledRow...).WithContext(ctx).Scan(new(int64))
	if errors.Is(err, gocql.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

func markFilled(ctx context.Context, on *gocql.Session, keyspace string) error {
	const cql = "INSERT INTO %s.item_latest (counter, item_type, item_id, stripe, liked_at, user_id) VALUES (?, ?, ?, ?, ?, ?) USING TIMESTAMP ?"
	return on.Query(fmt.Sprintf(cql, keyspace), append(slices.Clone(filledRow), time.Now().UnixMicro())...).WithContext(ctx).Exec()
}

// filledFor is how long a store relies on having seen the marker, which a refill removes.
const filledFor = 10 * time.Second

// isFilled reports whether item_latest is complete.
func (s *Store) isFilled(ctx context.Context) (filled bool, err error) {
	if seen := s.seenFilled.Load(); seen != nil && time.Since(*seen) < filledFor {
		return true, nil
	}
	err = s.do(ctx, "read the state of the index by time", likes.ErrUnavailable, 1, func(ctx context.Context, on *gocql.Session, _ int) (err error) {
		filled, err = readFilled(ctx, on, s.cfg.Keyspace)
		return err
	})
	if filled {
		s.seenFilled.Store(new(time.Now()))
	}
	return filled, err
}

// FilledByTime reports whether the table of likers by time is complete.
func FilledByTime(ctx context.Context, c Config) (bool, error) {
	s, err := connectOnce(c)
	if err != nil {
		return false, err
	}
	defer s.session.Load().Close()
	return s.isFilled(ctx)
}

// FillByTime writes the table of likers by time anew, and reports its progress to scan. Likes go on meanwhile: each row gets
// its edge's clock, so an unlike wins whichever is written first.
//
// Every process that writes edges must keep the table current, and only one may fill it.
func FillByTime(ctx context.Context, c Config, scan *forecast.Scan) error {
	c.Timeout = max(c.Timeout, schemaTimeout)
	s, err := connectOnce(c)
	if err != nil {
		return err
	}
	on := s.session.Load()
	defer on.Close()

	// An instance of an earlier release may have left the rows of likes that it has removed.
	err = truncate(ctx, on, c.Keyspace, latestTable)
	if err == nil {
		err = s.fillByTime(ctx, scan)
	}
	if err == nil {
		err = markFilled(ctx, on, c.Keyspace)
	}
	if err != nil {
		return likes.Errorf(likes.ErrUncertain, "index the likers of %v by time; no like is lost, and it is safe to run the command again: %w", c, err)
	}
	return nil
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
		err = s.index(ctx, rs)
	}
	return err
}

// index writes the likes among the scanned edges to item_latest. It takes their state from item_likes, which is written
// together with item_latest. The scan's table is written apart, and keeps an erased user's rows for longer.
func (s *Store) index(ctx context.Context, rs []store.SlotEdge) error {
	current, err := s.previous(ctx, rs)
	if err != nil {
		return err
	}
	for i := range rs {
		rs[i].Register = current[i]
	}
	rs = slices.DeleteFunc(rs, func(r store.SlotEdge) bool { return !r.Liked })

	partitions := byPartition(len(rs), perStatement, func(i int) stripe { return s.stripeOf(rs[i].Edge) })
	requests := combine(partitions, sharedPartitions, func(i int) *gocql.HostInfo { return s.nodeOf(s.stripeOf(rs[i].Edge).routingKey()) })
	return s.do(ctx, "index edges", likes.ErrUncertain, len(requests), func(ctx context.Context, on *gocql.Session, g int) error {
		batch := on.NewBatch(gocql.UnloggedBatch).WithContext(ctx)
		for _, i := range requests[g] {
			s.putByTime(batch, rs[i], likes.Register{})
		}
		return on.ExecuteBatch(batch)
	})
}
