package cassandra

import (
	"context"
	"math"
	"strings"

	"github.com/gocql/gocql"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Part divides the token ring into the given number of equal ranges. It returns a view whose Scan and ScanItems
// cover only range n, counted from 0.
func (s *Store) Part(n, of int) store.Registers { return part{s, n, of} }

// Scan implements [store.Registers]; the cursor is the driver's paging state.
func (s *Store) Scan(ctx context.Context, cursor []byte, limit int) (rs []store.SlotEdge, next []byte, err error) {
	return s.Part(0, 1).Scan(ctx, cursor, limit)
}

// ScanItems implements [store.Registers] in the order of the partitions' tokens.
func (s *Store) ScanItems(ctx context.Context, after store.Key, limit int) (keys []store.Key, err error) {
	return s.Part(0, 1).ScanItems(ctx, after, limit)
}

type part struct {
	*Store
	n, of int
}

// where returns the WHERE clause for the part's token range, and its arguments. If args holds a partition key,
// the range starts after that key. The first and last parts are open-ended, so that no token is left out.
func (p part) where(key string, args []any) (string, []any) {
	start := func(n int) int64 { return int64(1<<63 + math.MaxUint64/uint64(p.of)*uint64(n)) }
	var conditions []string
	if args != nil {
		conditions = append(conditions, " > token(?"+strings.Repeat(", ?", len(args)-1)+")")
	} else if p.n > 0 {
		conditions, args = append(conditions, " >= ?"), append(args, start(p.n))
	}
	if p.n+1 < p.of {
		conditions, args = append(conditions, " < ?"), append(args, start(p.n+1))
	}
	if conditions == nil {
		return "", nil
	}
	token := "token(" + key + ")"
	return " WHERE " + token + strings.Join(conditions, " AND "+token), args
}

func (p part) Scan(ctx context.Context, cursor []byte, limit int) (rs []store.SlotEdge, next []byte, err error) {
	where, args := p.where("user_id", nil)
	err = p.do(ctx, "scan edges", likes.ErrUnavailable, 1, func(ctx context.Context, on *gocql.Session, _ int) (err error) {
		rows := on.Query(registerColumns+"user_likes"+where, args...).WithContext(ctx).PageSize(limit).PageState(cursor).Iter()
		next = append([]byte(nil), rows.PageState()...)
		rs, err = collect(rows)
		return err
	})
	return rs, next, err
}

func (p part) ScanItems(ctx context.Context, after store.Key, limit int) (keys []store.Key, err error) {
	const partition = "counter, item_type, item_id, stripe"
	var args []any
	if whole, stripe := after.Whole(); after != (store.Key{}) {
		args = itemArgs(whole, stripe)
	}
	where, args := p.where(partition, args)
	err = p.do(ctx, "scan items", likes.ErrUnavailable, 1, func(ctx context.Context, on *gocql.Session, _ int) error {
		rows := on.Query("SELECT DISTINCT "+partition+" FROM item_likes"+where+" LIMIT ?", append(args, limit)...).WithContext(ctx).Iter()
		var k store.Key
		keys = nil
		for stripe := 0; rows.Scan((*int16)(&k.Counter), (*int16)(&k.Item.Type), (*int64)(&k.Item.ID), &stripe); {
			keys = append(keys, k.Shard(stripe))
		}
		return rows.Close()
	})
	return keys, err
}
