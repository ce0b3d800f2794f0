package tier3

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// TestAnsweredOperationsAreToldLaneByLane: observers get edge writes in key order, with one lane per counter, and no
// tally events.
func TestAnsweredOperationsAreToldLaneByLane(t *testing.T) {
	t.Parallel()
	const lanes = 3
	op := func(user, item int, op likes.Op) likes.Mutation {
		m := likes.Mutation{Op: op, Edge: likes.Edge{Counter: likes.Likes, User: likes.UserID(user), Item: likes.Item{Type: 1, ID: likes.ItemID(item)}}}
		if op == likes.Add {
			m.Edge.Counter = likes.Views
		}
		return m
	}
	for _, ms := range [][]likes.Mutation{
		{op(1, 5, likes.Set)},
		{op(1, 5, likes.Add)},
		{op(1, 9, likes.Set), op(2, 5, likes.Clear), op(1, 7, likes.Add), op(3, 9, likes.Set), op(4, 6, likes.Set), op(5, 8, likes.Set)},
	} {
		results := make([]likes.Result, len(ms))
		for i := range results {
			results[i] = likes.Result{Version: likes.Version{Clock: likes.Clock(100 + i)}, Count: likes.Count{N: int64(i)}}
		}
		var told []store.Write
		laneOf := map[likes.Item]int{}
		PublishWritten(ms, results, lanes, func(lane int, writes []store.Write, done []store.Written) {
			require.Len(t, done, len(writes))
			require.True(t, slices.IsSortedFunc(writes, func(a, b store.Write) int { return int(a.Edge.Item.ID - b.Edge.Item.ID) }))
			for i, w := range writes {
				if in, ok := laneOf[w.Edge.Item]; ok {
					require.Equal(t, in, lane)
				}
				laneOf[w.Edge.Item] = lane
				require.True(t, done[i].Applied)
				require.Equal(t, w.Clock, done[i].Clock)
				at := int(w.Clock) - 100
				require.Equal(t, ms[at].Edge, w.Edge)
				require.Equal(t, ms[at].Op == likes.Set, w.Liked)
				require.EqualValues(t, at, done[i].Count)
			}
			told = append(told, writes...)
		})
		want := slices.DeleteFunc(slices.Clone(ms), func(m likes.Mutation) bool { return m.Op == likes.Add })
		require.Len(t, told, len(want))
	}
}
