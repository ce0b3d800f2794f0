package cassandra

import (
	"cmp"
	"context"
	"encoding/binary"
	"time"

	"github.com/gocql/gocql"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// registerColumns is the start of every query that reads registers.
const registerColumns = "SELECT counter, item_type, item_id, user_id, state, WRITETIME(state) FROM "

// An encoded state is one byte, which is 1 for an unlike, followed by the like's start time in Unix microseconds.
const stateLen = 1 + 8

func stateOf(r likes.Register) []byte {
	state := make([]byte, 1, stateLen)
	if !r.Liked {
		state[0] = 1
	}
	return binary.BigEndian.AppendUint64(state, uint64(r.LikedAt.UnixMicro())) //nolint:gosec // the conversion keeps the bit pattern
}

// collect decodes the rows of a query that begins with registerColumns.
func collect(rows *gocql.Iter) (rs []store.SlotEdge, err error) {
	var counter, itemType int16
	var item, user, clock int64
	var state []byte
	for rows.Scan(&counter, &itemType, &item, &user, &state, &clock) {
		if len(state) != stateLen {
			err = likes.Errorf(likes.ErrUnavailable, "a row of item %d:%d was not written by likectl", itemType, item)
			break
		}
		rs = append(rs, store.SlotEdge{
			Edge: likes.Edge{Counter: likes.Counter(counter), Item: likes.Item{Type: likes.ItemType(itemType), ID: likes.ItemID(item)}, User: likes.UserID(user)},
			Register: likes.Register{
				Liked: state[0] == 0, Clock: likes.Clock(clock),
				LikedAt: time.UnixMicro(int64(binary.BigEndian.Uint64(state[1:]))).UTC(), //nolint:gosec // the conversion keeps the bit pattern
			},
		})
	}
	return rs, cmp.Or(rows.Close(), err)
}

// query runs one statement and returns the edges that it selects.
func (s *Store) query(ctx context.Context, what, cql string, args ...any) (rs []store.SlotEdge, err error) {
	err = s.do(ctx, what, likes.ErrUnavailable, 1, func(ctx context.Context, on *gocql.Session, _ int) (err error) {
		rs, err = collect(on.Query(cql, args...).WithContext(ctx).Iter())
		return err
	})
	return rs, err
}

// byPartition groups the indexes 0 to n-1 by partition key. It starts another group for a key when a group reaches the
// given size.
func byPartition[K comparable](n, most int, key func(int) K) (groups [][]int) {
	open := make(map[K]int, n)
	for i := range n {
		k := key(i)
		g, ok := open[k]
		if !ok || len(groups[g]) == most {
			g, open[k], groups = len(groups), len(groups), append(groups, nil)
		}
		groups[g] = append(groups[g], i)
	}
	return groups
}
