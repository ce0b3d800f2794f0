package postgres_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/listing"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

// historiesSQL gives users 1 to 30 as many edges as their number, and user 99 five thousand.
const historiesSQL = `
insert into edges (user_id, counter, item_type, item_id, clock, liked_at, liked, was)
select u, 1 + n % 2 * 3, 1 + n / 2 % 2, 1 + n / 4, 4096 * (u + n), now(), n % 7 > 0, false
from (select u, u from generate_series(1, 30) u union all select 99, 5000) s(u, edges), generate_series(1, edges) n;
insert into counters (counter, item_type, item_id, count, version)
select counter, item_type, item_id, count(*) filter (where liked), count(*) from edges group by 1, 2, 3`

func TestReadPages_EqualsAReadForEachCounter(t *testing.T) {
	t.Parallel()
	r := newRaw(t, containers.SharedPostgres(t))
	require.NoError(t, r.Exec(t.Context(), historiesSQL))
	items := []likes.Item{{Type: 1, ID: 1}, {Type: 2, ID: 1}, {Type: 3, ID: 1}, {Type: 1, ID: 9999}, {Type: 2, ID: 3}, {Type: 1, ID: 1}, {Type: 1, ID: 700}}
	queries := []*store.PageQuery{{CountsOf: items}}
	for i, user := range []likes.UserID{1, 9, 10, 11, 30, 50, 12, 99} {
		queries = append(queries, &store.PageQuery{CountsOf: items[i:], EdgesOf: items[i%2:], User: user})
	}
	got := make([]store.PageResult, len(queries))
	require.NoError(t, r.ReadPages(t.Context(), queries, got))
	require.Len(t, got[len(got)-1].Edges, 7)
	for n, q := range queries {
		want := store.PageResult{Counts: make([][]store.PageCount, len(q.CountsOf))}
		for _, c := range []likes.Counter{likes.Likes, likes.Saves} {
			counts, edges := make([]store.CountRow, len(items)), make([]likes.Register, len(items))
			require.NoError(t, r.Counts(t.Context(), c, q.CountsOf, counts))
			require.NoError(t, r.Registers(t.Context(), c, q.User, q.EdgesOf, edges))
			for i := range items {
				if counts[i] != (store.CountRow{}) {
					want.Counts[i] = append(want.Counts[i], store.PageCount{CountRow: counts[i], Counter: c})
				}
				if edges[i].Clock != 0 {
					want.Edges = append(want.Edges, store.PageEdge{Register: edges[i], Counter: c, At: i})
				}
			}
		}
		require.ElementsMatch(t, want.Edges, got[n].Edges, "user %d", q.User)
		for i := range want.Counts {
			require.ElementsMatch(t, want.Counts[i], got[n].Counts[i])
		}
	}
}

// The plans are kept, so they must be right whatever the tables held when they were made.
func TestAFeedTakesTwoProbesForEachItem(t *testing.T) {
	t.Parallel()
	for _, newStore := range []func(testing.TB, *containers.Postgres) raw{newRaw, newPartitioned} {
		for _, before := range []string{"select", "vacuum analyze edges, counters"} {
			r := newStore(t, containers.SharedPostgres(t))
			require.NoError(t, r.Exec(t.Context(), before))
			require.NoError(t, r.Exec(t.Context(), postgres.SessionSQL(time.Minute)+"; prepare feed as "+postgres.StatementSQL("likectl_pages")))
			probes(t, r, 99)
			for _, then := range []string{historiesSQL, "analyze edges, counters"} {
				require.NoError(t, r.Exec(t.Context(), then))
				require.Equal(t, map[string]float64{"item": 5, "user_item": 1 + 5}, probes(t, r, 99), "%s; %s", before, then)
				require.Equal(t, map[string]float64{"item": 5, "user_item": 1 + 1}, probes(t, r, 3), "a user with few edges")
			}
		}
	}
}

// probes counts the index searches of a feed of five items, by the end of the index's name.
func probes(t *testing.T, r raw, user int) map[string]float64 {
	t.Helper()
	const items = "'{1,1,1,1,1}', '{1,20,300,900,9999}'"
	var plans []struct {
		Plan struct {
			planNode
			Buffers int `json:"Shared Hit Blocks"`
		}
	}
	explain := fmt.Sprintf("explain (analyze, buffers, format json) execute feed(%s, '{%d}', '{1}', '{5}', %[1]s)", items, user)
	require.NoError(t, r.conn.QueryRow(t.Context(), explain, pgx.QueryExecModeSimpleProtocol).Scan(&plans))
	require.Less(t, plans[0].Plan.Buffers, 60, "%+v", plans)
	found := map[string]float64{}
	for name, n := range plans[0].Plan.searches(map[string]float64{}) {
		if _, suffix, ok := strings.Cut(name, "_by_"); ok {
			found[suffix] += n
		}
	}
	return found
}

// earlierIndexesSQL puts back the indexes that the migrations alone create.
const earlierIndexesSQL = `
do $$ begin
	execute (select 'drop index ' || string_agg(indexname, ', ') from pg_indexes where indexname ~ '^(edge|counters).*_by_(user_)?item$');
end $$;
create index edges_by_user on edges (user_id, counter, item_type, item_id desc)`

func TestAnEarlierStoreIsIndexedWhileItTakesLikes(t *testing.T) {
	t.Parallel()
	for _, newStore := range []func(testing.TB, *containers.Postgres) raw{newRaw, newPartitioned} {
		r, ctx := newStore(t, containers.SharedPostgres(t)), t.Context()
		indexes := func() (all string) {
			require.NoError(t, r.conn.QueryRow(ctx, "select string_agg(indexdef, ';' order by indexname) from pg_indexes where schemaname = 'public'").Scan(&all))
			return all
		}
		indexed := func() bool { r.CheckIndexesAgain(); return r.IndexedByItem(ctx) }
		require.True(t, r.IndexedByItem(ctx))
		ofNewStore := indexes()
		require.NotContains(t, ofNewStore, "edges_by_user ")
		require.NoError(t, r.Exec(ctx, earlierIndexesSQL+";"+historiesSQL))
		_, err := postgres.SchemaUp(ctx, r.dsn)
		require.NoError(t, err)
		require.Contains(t, indexes(), "edges_by_user ")

		// An open write holds the build up.
		writer := connect(t, r.dsn)
		_, err = writer.Exec(ctx, "begin; update edges set was = was where user_id = 99 and item_id = 1")
		require.NoError(t, err)
		var build errgroup.Group
		build.Go(func() error { _, err := postgres.BuildIndexes(ctx, r.dsn, t.Output()); return err })
		// The build also waits briefly for other sessions' snapshots, and a cancel would miss such a wait.
		waiting := fmt.Sprintf(" from pg_stat_activity where %d = any(pg_blocking_pids(pid)) and query like 'create index%%'", writer.PgConn().PID())
		require.Eventually(t, func() bool { n, _ := r.Int(ctx, "select count(*)"+waiting); return n == 1 }, time.Minute, 10*time.Millisecond)
		require.NoError(t, commit(ctx, r, like(99, 7777)))
		short, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
		_, err = postgres.BuildIndexes(short, r.dsn, t.Output())
		cancel()
		require.Error(t, err, "the first call is still building")

		require.True(t, r.holds(t, "select pg_cancel_backend(pid)"+waiting))
		require.ErrorContains(t, build.Wait(), "safe to run the command again")
		require.False(t, indexed())
		require.NoError(t, writer.Close(ctx))
		for _, want := range []bool{true, false} {
			made, err := postgres.BuildIndexes(ctx, r.dsn, t.Output())
			require.NoError(t, err)
			require.Equal(t, want, made)
		}
		require.True(t, indexed())
		require.Equal(t, ofNewStore, indexes())
	}
}

// narrowIndexesSQL puts back the indexes of the release 73db2665.
const narrowIndexesSQL = `
drop index edges_by_fortnight, edges_by_user_item, items_not_live;
create index edges_by_user_item on edges (user_id, item_type, item_id desc, counter)`

func TestTheUserIndexIsWidenedWithoutAMomentWithoutIt(t *testing.T) {
	t.Parallel()
	r, ctx := newRaw(t, containers.SharedPostgres(t)), t.Context()
	indexes := func() (all string) {
		require.NoError(t, r.conn.QueryRow(ctx, "select string_agg(indexdef, ';' order by indexname) from pg_indexes where schemaname = 'public'").Scan(&all))
		return all
	}
	ofNewStore := indexes()
	require.NoError(t, r.Exec(ctx, narrowIndexesSQL+";"+historiesSQL))
	before, err := r.LatestLikes(ctx, likes.Likes, 99, 0, listing.Start(), 50)
	require.NoError(t, err)
	require.Len(t, before, 50)

	// An open read holds up only the last step, which drops the narrow index. The build is interrupted there.
	reader := connect(t, r.dsn)
	_, err = reader.Exec(ctx, "begin; lock table edges in access share mode")
	require.NoError(t, err)
	var build errgroup.Group
	build.Go(func() error { _, err := postgres.BuildIndexes(ctx, r.dsn, t.Output()); return err })
	waiting := fmt.Sprintf(" from pg_stat_activity where %d = any(pg_blocking_pids(pid)) and query like 'drop index%%_replaced'", reader.PgConn().PID())
	require.Eventually(t, func() bool { n, _ := r.Int(ctx, "select count(*)"+waiting); return n == 1 }, time.Minute, 10*time.Millisecond)
	require.True(t, r.holds(t, "select pg_cancel_backend(pid)"+waiting))
	require.ErrorContains(t, build.Wait(), "safe to run the command again")
	r.CheckIndexesAgain()
	require.True(t, r.IndexedByItem(ctx))

	require.NoError(t, reader.Close(ctx))
	_, err = postgres.BuildIndexes(ctx, r.dsn, t.Output())
	require.NoError(t, err)
	require.Equal(t, ofNewStore, indexes())
	after, err := r.LatestLikes(ctx, likes.Likes, 99, 0, listing.Start(), 50)
	require.NoError(t, err)
	require.Equal(t, before, after)
}
