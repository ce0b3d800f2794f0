package toplists_test

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/changes/toplists"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/feedtest"
	"likectl/testcontainers/support/longtest"
)

// Postgres counts the rows, so this also notices a bad plan.
func TestRowsReadDoNotGrowWithTheItems(t *testing.T) {
	t.Parallel()
	items := longtest.Pick(500, 10_000)
	few, many := rowsRead(t, items), rowsRead(t, 10*items)
	t.Logf("rows read: %d with %d items, %d with ten times as many", few, items, many)
	require.Positive(t, few)
	require.InDelta(t, few, many, 20) // the planner probes the ends of some indexes
}

// rowsRead returns the cost of reading each kind of list once. Each owner and topic has 20 items.
func rowsRead(t *testing.T, items int) int {
	ctx, dsn := t.Context(), containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	conn, err := pgx.Connect(ctx, dsn)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(ctx)) }()
	rowsSoFar := func() (n int) {
		require.Eventually(t, func() bool { // a session reports its statistics when it ends
			return conn.QueryRow(ctx, "select count(*) from pg_stat_activity where datname = current_database()").Scan(&n) == nil && n == 1
		}, time.Minute, 10*time.Millisecond)
		require.NoError(t, conn.QueryRow(ctx, `select (select sum(seq_tup_read) from pg_stat_user_tables)::int +
			(select sum(idx_tup_read) from pg_stat_user_indexes)::int`).Scan(&n))
		return n
	}
	t.Run("fill", func(t *testing.T) {
		r := feedtest.Postgres(t, dsn)
		var ms []likes.Mutation
		var rows []store.CatalogRow
		for n := range items {
			like, group := feedtest.Write(likes.Set, 1, n+1, time.Now()), 1+n%(items/20)
			ms, rows = append(ms, like), append(rows, store.CatalogRow{Item: like.Edge.Item, User: likes.UserID(group), Topic: new(strconv.Itoa(group))})
		}
		r.Replay(ms...)
		register(r, rows)
		lists := start(r)
		r.Go(lists.Run)
		requireList(t, lists, toplists.Query{Board: posts, Topic: "none"}, []toplists.Item{})
	})
	_, err = conn.Exec(ctx, "vacuum analyze")
	require.NoError(t, err)
	before := rowsSoFar()
	t.Run("read", func(t *testing.T) {
		lists := listsOf(feedtest.Postgres(t, dsn))
		for _, q := range []toplists.Query{{}, {Owner: 7}, {Topic: "7"}, {Owner: 7, Topic: "7"}} {
			for _, q.Board = range []toplists.Board{posts, {Counter: score.Counter(), Type: 1}} {
				for q.Window = range toplists.Year + 1 {
					list, err := lists.Read(ctx, q)
					require.NoError(t, err)
					require.GreaterOrEqual(t, len(list.Items), 20)
				}
			}
		}
		_, err := lists.History(ctx, store.Key{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 7}}, toplists.MaxDays)
		require.NoError(t, err)
	})
	return rowsSoFar() - before
}

func TestARememberedListEndsWithItsOwner(t *testing.T) {
	t.Parallel()
	r, like := feedtest.SQLite(t), feedtest.Write(likes.Set, 1, 1, time.Now())
	rows := make([]store.CatalogRow, 600)
	for n := range rows {
		rows[n] = store.CatalogRow{Item: likes.Item{Type: 1, ID: likes.ItemID(n + 1)}, User: 7}
	}
	r.Replay(like)
	register(r, rows)
	lists, q := start(r), toplists.Query{Board: posts, Owner: 7}
	r.Go(lists.Run)
	requireList(t, lists, q, []toplists.Item{{ID: 1, Count: 1}})
	r.Erase(7, 0)
	list, err := lists.Read(t.Context(), q)
	require.NoError(t, err)
	require.Empty(t, list.Items)
}

func TestAViewCostsNoMorePagesAfterAYear(t *testing.T) {
	t.Parallel()
	server := containers.StartHostPostgres(t, "shared_preload_libraries=pg_stat_statements", "autovacuum=off")
	pages := map[int]float64{}
	for _, days := range []int{0, toplists.MaxDays - 1} {
		t.Run(strconv.Itoa(days), func(t *testing.T) {
			pages[days] = pagesOfAView(t, server.MigratedDatabase(t, "likectl_schema", postgres.SchemaUp), days)
		})
	}
	t.Logf("a view costs %.1f pages on the first day, and %.1f after a year", pages[0], pages[toplists.MaxDays-1])
	require.Less(t, pages[toplists.MaxDays-1], 1.5*pages[0])
}

// pagesOfAView returns the cost of an item's second view, in all statements that grow with the views.
func pagesOfAView(t *testing.T, dsn string, days int) (pages float64) {
	ctx := t.Context()
	items := longtest.Pick(100, 3000)
	conn, err := pgx.Connect(ctx, dsn)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(ctx)) }()
	r := feedtest.Postgres(t, dsn)
	lists := start(r)
	now := time.Now()
	lists.Now = func() time.Time { return now }
	r.Go(lists.Run)
	q := toplists.Query{Board: toplists.Board{Counter: likes.Views, Type: 1}, Window: toplists.Year}
	requireList(t, lists, q, []toplists.Item{})
	_, err = conn.Exec(ctx, `insert into top_days (counter, item_type, item_id, day, count)
		select $1::int, 1, item, $2::int - age, 1 from generate_series(1, $3::int) age, generate_series(1, $4::int) item order by age desc`,
		int(likes.Views), now.Unix()/86400, days, items)
	require.NoError(t, err)
	for round := 1; round <= 2; round++ {
		_, err = conn.Exec(ctx, "create extension if not exists pg_stat_statements; select pg_stat_statements_reset()")
		require.NoError(t, err)
		var views []store.Add
		var want []toplists.Item
		for id := likes.ItemID(items); id > 0; id-- {
			views = append(views, store.Add{Key: store.Key{Counter: likes.Views, Item: likes.Item{Type: 1, ID: id}}, Event: likes.NewEventID(now), At: now})
			want = append(want, toplists.Item{ID: id, Count: int64(days + round)})
		}
		slices.SortFunc(views, store.Add.Compare)
		require.NoError(t, r.DB.Add(ctx, views, nil, make([]store.Added, items)))
		requireList(t, lists, q, want[:100])
	}
	require.NoError(t, conn.QueryRow(ctx, `select sum(shared_blks_hit + shared_blks_read)::float8 from pg_stat_statements
		where query ~ 'top_days|top_sums|top_buckets|counters'`).Scan(&pages))
	return pages / float64(items)
}
