package postgres_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

func TestShortHistories_EqualWholeOnesUpToTheLimit(t *testing.T) {
	t.Parallel()
	r := newPartitioned(t, containers.SharedPostgres(t))
	require.NoError(t, r.Exec(t.Context(), historiesSQL))
	err := r.BeginErase(t.Context(), []likes.UserID{51}, 0)
	require.NoError(t, err)
	users := []likes.UserID{1, 10, 11, 50, 51, 99}
	got := make([][]store.SlotEdge, len(users))
	erased, long := make([]bool, len(users)), make([]bool, len(users))
	require.NoError(t, r.ShortHistories(t.Context(), users, 10, got, erased, long))
	require.Equal(t, []bool{2: true, 5: true}, long)
	require.Equal(t, []bool{4: true, 5: false}, erased)
	for i, user := range users {
		want, err := r.UserEdges(t.Context(), user, 100)
		require.NoError(t, err)
		if long[i] {
			want = nil
		}
		require.ElementsMatch(t, want, got[i], "user %d", user)
	}
}

func TestUserItems_HaveAllTypesCountersAndUnlikes(t *testing.T) {
	t.Parallel()
	r := newPartitioned(t, containers.SharedPostgres(t))
	require.NoError(t, r.Exec(t.Context(), historiesSQL))
	edges, err := r.UserEdges(t.Context(), 99, 10_000)
	require.NoError(t, err)
	want := make([]likes.Item, len(edges))
	for i, e := range edges {
		want[i] = e.Item
	}
	var got []likes.Item
	for after := (likes.Item{}); ; after = got[len(got)-1] {
		page, err := r.UserItems(t.Context(), 99, after, 333)
		require.NoError(t, err)
		got = append(got, page...)
		if len(page) < 333 {
			break
		}
	}
	require.Equal(t, slices.Compact(want), slices.Compact(got))
}

func TestMixedRegisters_AreTheSameWithEitherIndex(t *testing.T) {
	t.Parallel()
	r := newRaw(t, containers.SharedPostgres(t))
	require.NoError(t, r.Exec(t.Context(), historiesSQL))
	var edges []likes.Edge
	for _, user := range []likes.UserID{3, 99, 50, 3} {
		for _, c := range []likes.Counter{likes.Likes, likes.Saves} {
			for _, item := range []likes.Item{{Type: 1, ID: 1}, {Type: 1, ID: 700}, {Type: 2, ID: 1}, {Type: 3, ID: 1}} {
				edges = append(edges, likes.Edge{Counter: c, Item: item, User: user})
			}
		}
	}
	for _, indexes := range []string{"select", earlierIndexesSQL} {
		require.NoError(t, r.Exec(t.Context(), indexes))
		r.CheckIndexesAgain()
		got := make([]likes.Register, len(edges))
		require.NoError(t, r.MixedRegisters(t.Context(), edges, got))
		for i, e := range edges {
			var want [1]likes.Register
			require.NoError(t, r.Registers(t.Context(), e.Counter, e.User, []likes.Item{e.Item}, want[:]))
			require.Equal(t, want[0], got[i], e)
		}
	}
}

func TestSchemaUpMakesAutovacuumVisitNewEdges(t *testing.T) {
	t.Parallel()
	const option = "autovacuum_vacuum_insert_scale_factor"
	has := func(r raw, table, value string) bool {
		return r.holds(t, "select '"+option+"="+value+"' = any(reloptions) from pg_class where relname = '"+table+"'")
	}
	require.True(t, has(newRaw(t, containers.SharedPostgres(t)), "edges", "0.02"))

	r := newPartitioned(t, containers.SharedPostgres(t))
	require.NoError(t, r.Exec(t.Context(), "alter table edges_0 reset ("+option+"); alter table edges_1 set ("+option+" = 0.5)"))
	_, err := postgres.SchemaUp(t.Context(), r.dsn)
	require.NoError(t, err)
	require.True(t, has(r, "edges_0", "0.02"))
	require.True(t, has(r, "edges_1", "0.5"), "the operator's own value")
}

func TestSchemaUpSkipsTheSettingsOfALockedTable(t *testing.T) {
	t.Parallel()
	r := newRaw(t, containers.SharedPostgres(t))
	require.True(t, r.holds(t, "select bool_and(reloptions is not null and 'vacuum_truncate=false' = any(reloptions)) from pg_class where relname in ('tally_events', 'top_days', 'edges', 'text_ids')"))
	r.run(t, "alter table edges reset (autovacuum_vacuum_insert_scale_factor)")
	holdLock(t, r.dsn, "edges in share update exclusive mode") // as a vacuum that does not give way

	_, err := postgres.SchemaUp(t.Context(), r.dsn)
	require.NoError(t, err)
	untuned, err := postgres.UntunedTables(t.Context(), r.dsn)
	require.NoError(t, err)
	require.Equal(t, "edges", untuned)
}
