package importer

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/testcontainers/support/memory"
)

func inRuns(n int) func(*Config) { return func(c *Config) { c.Run = n } }

// calls imports the text and returns the replays of each call.
func calls(t *testing.T, text string, change func(*Config)) (got [][]likes.Mutation) {
	t.Helper()
	var mu sync.Mutex
	s := memory.New()
	_, err := importText(t.Context(), t, text, func(ctx context.Context, ms []likes.Mutation) []likes.Result {
		mu.Lock()
		defer mu.Unlock()
		got = append(got, slices.Clone(ms))
		return s.Apply(ctx, ms)
	}, change)
	require.NoError(t, err)
	return got
}

func TestRunsKeepEveryReplayAndTheOrderOnAnEdge(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	times := []string{"", "1965-03-04T05:06:07.5Z", "2012-01-01T00:00:00Z", "2024-01-15T10:30:00.123456Z"}
	text := "user_id,item_type,item_id,action,liked_at\n"
	for range 300 {
		text += fmt.Sprintf("%d,post,%d,%t,%s\n", 1+r.IntN(4), 1+r.IntN(4), r.IntN(2) == 1, times[r.IntN(len(times))])
	}
	byEdge := func(ms []likes.Mutation) []likes.Mutation {
		slices.SortStableFunc(ms, func(a, b likes.Mutation) int { return a.Edge.Compare(b.Edge) })
		return ms
	}
	want := byEdge(all(t, open(t, text)))
	for _, size := range []int{1, 70, 300, 301} {
		got := calls(t, text, func(c *Config) { c.Run, c.Lanes = size, 1 })
		require.Equal(t, want, byEdge(slices.Concat(got...)), "runs of %d", size)
	}
}

func TestABatchOfARunCoversFewUsersAndFewItems(t *testing.T) {
	const side, tile = 32, 8
	var text strings.Builder
	text.WriteString("user_id,item_type,item_id\n")
	for _, n := range rand.New(rand.NewPCG(1, 2)).Perm(side * side) {
		fmt.Fprintf(&text, "%d,post,%d\n", 1+n/side, 1+n%side)
	}
	got := calls(t, text.String(), func(c *Config) { c.Run, c.Batch, c.Lanes = side*side, tile*tile, 1 })
	require.Len(t, got, side*side/(tile*tile))
	for _, ms := range got {
		users, items := map[likes.UserID]bool{}, map[likes.Item]bool{}
		for _, m := range ms {
			users[m.Edge.User], items[m.Edge.Item] = true, true
		}
		require.Len(t, users, 2*tile)
		require.Len(t, items, tile/2)
	}
}

func TestTheRunBeforeABadLineIsApplied(t *testing.T) {
	s := memory.New()
	sum, err := importText(t.Context(), t, file(250)+"x,post,1\n999,post,1\n", s.Apply, inRuns(100))
	require.ErrorAs(t, err, new(*LineError))
	require.Equal(t, Summary{Lines: 250, Changed: 250, Through: 251}, sum)
	require.EqualValues(t, 250, total(t, s))
}

func TestAnUnfinishedRunEndsAtItsFirstMissingLine(t *testing.T) {
	for name, c := range map[string]struct {
		lines int
		want  error
	}{
		"interrupted":                 {1000, context.Canceled},
		"interrupted in the last run": {399, context.Canceled},
		"failed":                      {1000, likes.ErrFenced},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			s := memory.New()
			apply := func(ctx context.Context, ms []likes.Mutation) []likes.Result {
				if ms[0].Edge.User > 200 { // the second run
					if c.want == likes.ErrFenced { //nolint:errorlint // the case's own value
						return slices.Repeat([]likes.Result{{Err: c.want}}, len(ms))
					}
					cancel()
				}
				return s.Apply(ctx, ms)
			}
			sum, err := importText(ctx, t, file(c.lines), apply, func(c *Config) { c.Run, c.Lanes = 200, 1 })
			require.ErrorIs(t, err, c.want)
			require.Equal(t, firstMissingLine(t, s)-1, sum.Through)
			require.Less(t, sum.Applied(), int64(300), "the rest of the run is dropped")
			require.Equal(t, sum.Applied(), total(t, s))

			_, err = importText(t.Context(), t, file(c.lines), s.Apply, inRuns(200))
			require.NoError(t, err)
			require.EqualValues(t, c.lines, total(t, s))
		})
	}
}
