package postgres_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/listing"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

// yearsSQL has these items, in no order of time:
//
//   - 1, with 20,000 edges in the last three years, three at a time
//   - 2, with 40 edges that are over a year old, and years apart
//   - 3, with three edges
//   - 4, with 20 edges, of which one is a like
//   - 1,000 more with 20 edges each
const yearsSQL = `
insert into edges (counter, item_type, item_id, user_id, clock, liked_at, liked, was)
select 1, 1, item, u, 4096, date_trunc('second', now()) - age, liked, false from (
	select 1, u, u * 37 % 6667 * interval '4 hours', u % 9 > 0 from generate_series(1, 20000) u
	union all select 2, u, (400 + u * 7 % 40 * 300) * interval '1 day', u % 9 > 0 from generate_series(1, 40) u
	union all select 3, u, u * interval '200 days', true from generate_series(1, 3) u
	union all select 4, u, u * interval '30 days', u = 10 from generate_series(1, 20) u
	union all select 100 + n % 1000, n, n * interval '1 hour', true from generate_series(1, 20000) n
) e(item, u, age, liked) order by random()`

func TestLatestLikersAreInOrderOverYears(t *testing.T) {
	t.Parallel()
	for _, newStore := range []func(testing.TB, *containers.Postgres) raw{newRaw, newPartitioned} {
		r := newStore(t, containers.SharedPostgres(t))
		require.NoError(t, r.Exec(t.Context(), yearsSQL))
		for id, limit := range map[likes.ItemID]int{1: 1000, 2: 3, 3: 2, 4: 2, 5: 2} {
			requireLatestLikers(t, r, id, limit)
		}

		// This is a store of an earlier release.
		require.NoError(t, r.Exec(t.Context(), `do $$ begin
			execute (select 'drop index ' || string_agg(indexname, ', ') from pg_indexes where indexname ~ '_by_fortnight$');
		end $$`))
		r.CheckIndexesAgain()
		requireLatestLikers(t, r, 2, 3)
	}
}

// requireLatestLikers compares all pages of an item's likers with a plain query.
func requireLatestLikers(t *testing.T, r raw, id likes.ItemID, limit int) {
	t.Helper()
	rows, err := r.conn.Query(t.Context(), "select user_id from edges where item_id = $1 and liked order by liked_at desc, user_id desc", id)
	require.NoError(t, err)
	want, err := pgx.CollectRows(rows, pgx.RowTo[likes.UserID])
	require.NoError(t, err)

	after := listing.Start()
	for wanted := range slices.Chunk(append(want, 0), limit) {
		pages, err := r.LatestLikers(t.Context(), likes.Likes, []likes.Item{{Type: 1, ID: id}}, after, limit)
		require.NoError(t, err)
		got := []likes.UserID{}
		for _, after = range pages[0] {
			got = append(got, after.Edge.User)
		}
		require.Equal(t, slices.DeleteFunc(wanted, func(u likes.UserID) bool { return u == 0 }), got, "item %d", id)
	}
}

// The plans are kept, so they must be right whatever the table held when they were made.
func TestListsTakeFewPagesWithAnyStatistics(t *testing.T) {
	t.Parallel()
	latest := func(item int, before string) string {
		return fmt.Sprintf("1, '{1}', '{%d}', '%s', 0, 3, true", item, before)
	}
	// A large item takes up to five searches of four pages, and before a vacuum 14 rows. A scan of an index takes hundreds of pages.
	const large = 5*4 + 14
	reads := []struct {
		name, args string
		mostPages  int
	}{
		{"likectl_latest_likers", latest(1, "10000-01-01"), large},
		{"likectl_latest_likers", latest(1, time.Now().AddDate(-2, 0, 0).Format(time.DateOnly)), large},
		{"likectl_latest_likers", latest(3, "10000-01-01"), 15},
		{"likectl_latest_likers", latest(5, "10000-01-01"), 10},
		{"likectl_likers", "1, 1, 2, 0, 3", 10},
		{"likectl_liked_by", "7, 1, 1, 1000, 3", 15},
		{"likectl_latest_likes", "7, 1, 0, 9, '10000-01-01', 0, 0, 3", 15},
		{"likectl_registers", "1, 7, '{1}', '{2}'", 10},
		{"likectl_walk", "1, 1, 2, 0, 3", 10},
	}

	const oneRow = "insert into edges values (9, 9, 4096, now(), 1, 1, true, false);"
	for _, before := range [][]string{{"select"}, {"vacuum analyze edges"}, {oneRow, "vacuum analyze edges"}} {
		r := newRaw(t, containers.SharedPostgres(t))
		for _, sql := range append(before, postgres.SessionSQL(time.Minute), "alter table edges set (autovacuum_enabled = off)") {
			require.NoError(t, r.Exec(t.Context(), sql))
		}
		for i, read := range reads {
			require.NoError(t, r.Exec(t.Context(), fmt.Sprintf("prepare read%d as %s", i, postgres.StatementSQL(read.name))))
			pagesOf(t, r.conn, fmt.Sprint("read", i), read.args)
		}

		for _, then := range []string{yearsSQL, "vacuum analyze edges"} {
			require.NoError(t, r.Exec(t.Context(), then))
			for i, read := range reads {
				pages := pagesOf(t, r.conn, fmt.Sprint("read", i), read.args)
				require.LessOrEqual(t, pages, read.mostPages, "%s(%s) after %q and %.20q", read.name, read.args, before, then)
			}
		}
	}
}

func TestAFeedWithoutClocksReadsNoRows(t *testing.T) {
	t.Parallel()
	r := newRaw(t, containers.SharedPostgres(t))
	for _, sql := range []string{yearsSQL, "vacuum analyze edges", postgres.SessionSQL(time.Minute)} {
		require.NoError(t, r.Exec(t.Context(), sql))
	}

	// User 7 has an edge to each of these items.
	const items, edges = "'{1,1,1,1}', '{1,2,4,107}'", 4
	pages := func(name, args string) int {
		require.NoError(t, r.Exec(t.Context(), "prepare "+name+" as "+postgres.StatementSQL(name)))
		return pagesOf(t, r.conn, name, args)
	}
	const visibilityMap = 1
	ofOne, ofMany := "7, "+items, "'{}', '{}', '{7}', '{1}', '{4}', "+items
	require.Equal(t, edges-visibilityMap, pages("likectl_item_edges", ofOne)-pages("likectl_item_states", ofOne))
	require.Equal(t, edges-visibilityMap, pages("likectl_pages", ofMany)-pages("likectl_index_pages", ofMany))
}
