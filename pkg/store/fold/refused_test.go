package fold_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/fold"
)

// A refused write gets its own error, and does not affect the counts of other writes in its batch.
func TestARefusedWriteIsAnsweredAlone(t *testing.T) {
	t.Parallel()
	refused := errors.New("refused")
	edge := func(u likes.UserID) likes.Edge {
		return likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}, User: u}
	}
	for _, at := range []int{0, 1, 2} {
		var f fold.Folder
		ms := []likes.Mutation{{Op: likes.Set, Edge: edge(1)}, {Op: likes.Set, Edge: edge(2)}, {Op: likes.Set, Edge: edge(3)}}
		out := make([]likes.Result, len(ms))
		f.Issue(ms, counting(1<<40))
		written := f.Written()
		for i := range written {
			written[i] = store.Written{Applied: true, Clock: 1 << 40, Count: 7, Version: likes.CountVersion{Epoch: 1, N: 9}}
		}
		written[at] = store.Written{Err: refused}
		f.Issued(ms, written, time.Time{}, out)
		for i, n := 0, int64(5); i < len(ms); i++ {
			if i == at {
				require.Equal(t, likes.Result{Err: refused}, out[i])
				continue
			}
			n++
			require.Equal(t, likes.Changed, out[i].Outcome)
			require.Equal(t, n, out[i].Count.N, "the last of them is the 7 of the store")
		}
		for i := range ms {
			ms[i].Fixed = likes.Clock(1 << 41)
		}
		f.Replay(ms)
		f.Replayed(ms, written, out)
		require.Equal(t, likes.Result{Err: refused}, out[at])
	}
}

// As with adds, the last part of a split batch has the final count.
func TestARefusedAddIsAnsweredAlone(t *testing.T) {
	t.Parallel()
	refused := errors.New("refused")
	for _, at := range []int{0, 1, 2} {
		var f fold.Tally
		ms := make([]likes.Mutation, 3)
		for i := range ms {
			ms[i] = likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: likes.Item{Type: 1, ID: 1}}, Event: likes.EventID{byte(i + 1)}}
		}
		f.Fold(ms, time.Time{})
		added, n := f.Added(), int64(7)
		for i := range added {
			if i == at {
				added[i] = store.Added{Err: refused}
				continue
			}
			n++
			added[i] = store.Added{New: true, Count: n, Version: likes.CountVersion{Epoch: 1, N: n}}
		}
		out := make([]likes.Result, len(ms))
		f.Results(ms, added, time.Time{}, out)
		n = 7
		for i := range ms {
			if i == at {
				require.Equal(t, likes.Result{Err: refused}, out[i])
				continue
			}
			n++
			require.Equal(t, likes.Changed, out[i].Outcome)
			require.Equal(t, n, out[i].Count.N)
		}
	}
}
