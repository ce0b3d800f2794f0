package postgres_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	containers "likectl/testcontainers"
)

// Users 1 to 20 like posts 1 and 2 for the first time, beside an unlike of post 1 and a like of post 3.
func TestHintsChangeNoResult(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before  func(*testing.T, raw)
		counts  [3]int64
		applied int
		// statements is how many wrote the window's edges: 1 if all went through the upsert.
		statements int64
	}{
		"right":          {func(*testing.T, raw) {}, [3]int64{20, 20, 1}, 42, 2},
		"an edge exists": {func(t *testing.T, r raw) { require.NoError(t, commit(t.Context(), r, like(20, 2))) }, [3]int64{20, 20, 1}, 42, 1},
		"a user is erased": {
			func(t *testing.T, r raw) { require.NoError(t, r.BeginErase(t.Context(), []likes.UserID{7}, 0)) }, [3]int64{19, 19, 1}, 40, 1,
		},
		"another is erased": {
			func(t *testing.T, r raw) { require.NoError(t, r.BeginErase(t.Context(), []likes.UserID{77}, 0)) }, [3]int64{20, 20, 1}, 42, 2,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newCached(t, containers.SharedPostgres(t))
			require.NoError(t, commit(t.Context(), r, like(30, 1)))
			c.before(t, r)
			var ws []store.Write
			for n := range int64(40) {
				ws = append(ws, like(1+n%20, 1+n/20))
				if ws[len(ws)-1].First = true; n == 19 {
					ws = append(ws, like(30, 1))
					ws[20].Liked = false
				}
			}
			done, err := r.CommitWindow(t.Context(), window(lease(t, r, 1)[0], 42, append(ws, like(1, 3))...))
			require.NoError(t, err)
			require.Equal(t, c.applied, done.Applied)
			var counts [3]int64
			for _, changed := range done.Changed {
				counts[changed.Item.ID-1] = changed.N
			}
			require.Equal(t, c.counts, counts)
			for query, want := range map[string]int64{
				"select count(*) from edges where liked":                         counts[0] + counts[1] + counts[2],
				"select sum(count) from counters":                                counts[0] + counts[1] + counts[2],
				"select next from likectl_log":                                   42,
				"select count(distinct cmin::text) from edges where user_id = 1": c.statements,
			} {
				got, err := r.Int(t.Context(), query)
				require.NoError(t, err)
				require.Equal(t, want, got, query)
			}
		})
	}
}

// Users 1 to 20 like post 1, which has a like, and post 2, which has no counter yet.
func TestAWindowOfFirstLikesAddsToTheCounters(t *testing.T) {
	t.Parallel()
	r := newCached(t, containers.SharedPostgres(t))
	require.NoError(t, commit(t.Context(), r, like(30, 1)))
	ws := make([]store.Write, 40)
	for n := range int64(len(ws)) {
		ws[n] = like(1+n%20, 1+n/20)
		ws[n].First = true
	}
	done, err := r.CommitWindow(t.Context(), window(lease(t, r, 1)[0], 40, ws...))
	require.NoError(t, err)
	require.Equal(t, 40, done.Applied)
	require.Equal(t, []store.Counted{{Key: store.KeyOf(ws[0].Edge), N: 21}, {Key: store.KeyOf(ws[20].Edge), N: 20}}, done.Changed)
	right, err := r.Int(t.Context(), "select count(*) from counters where (item_id, count, version) in ((1, 21, 2), (2, 20, 1))")
	require.NoError(t, err)
	require.EqualValues(t, 2, right)
}
