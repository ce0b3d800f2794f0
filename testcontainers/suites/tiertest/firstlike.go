package tiertest

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
)

// FirstLikes lets one user like an item for the first time through two instances at the same moment, for many rounds:
// exactly one of the two answers may say that it changed something, and the count is 1. The obvious statement, which
// reads the old state before it has the row's lock, counts both.
//
// waits, if not nil, returns how often a transaction has been seen to wait for another one's row so far. Only
// colliding rounds prove anything, so the test continues until 2% of the planned rounds have collided.
func FirstLikes(t *testing.T, a, b likes.Service, rounds int, waits func(context.Context) (int, error)) {
	e := newEnv(t, &Cluster{Services: []likes.Service{a, b}})
	before := waited(e, waits)
	item, n := e.item(), 0
	for ; n < rounds || waits != nil && waited(e, waits)-before < rounds/50; n++ {
		require.Less(e, n, 50*rounds, "the two hardly ever met")
		g := edges(item, e.user())[0]
		rs := make([]likes.Result, 2)
		e.parallel(2, func(i int) error {
			rs[i] = apply1(e.Context(), e.Services[i], set(g))
			return rs[i].Err
		})
		outcomes := []likes.Outcome{rs[0].Outcome, rs[1].Outcome}
		require.ElementsMatch(e, []likes.Outcome{likes.Changed, likes.Unchanged}, outcomes, "round %d, %v", n, g)
		require.Equal(e, int64(n+1), e.count(item).N, "round %d", n)
	}
	t.Logf("%d rounds, %d waits for a row", n, waited(e, waits)-before)
}

func waited(e *env, waits func(context.Context) (int, error)) int {
	e.Helper()
	if waits == nil {
		return 0
	}
	n, err := waits(e.Context())
	require.NoError(e, err)
	return n
}
