package server

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service/settings"
	"likectl/pkg/access/visibility"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/longtest"
)

// ownSQL is an application's connection to a server's database.
type ownSQL struct {
	*sql.DB
	t *testing.T
}

func openSQL(t *testing.T, s *Server) ownSQL {
	driver, dsn := "pgx", s.cfg.Postgres.DSN.Reveal()
	if dsn == "" {
		driver, dsn = "sqlite", "file:"+datadir.DatabaseIn(s.cfg.Data)+"?_pragma=busy_timeout(60000)"
	}
	db, err := sql.Open(driver, dsn)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	db.SetMaxOpenConns(1)
	return ownSQL{db, t}
}

func (db ownSQL) exec(statements string) {
	db.t.Helper()
	_, err := db.Exec(statements)
	require.NoError(db.t, err)
}

// rows returns each row's values, separated by spaces.
func (db ownSQL) rows(query string) (all []string) {
	db.t.Helper()
	rows, err := db.Query(query)
	require.NoError(db.t, err)
	defer func() { _ = rows.Close() }()
	columns, _ := rows.Columns() // rows.Err reports it
	for rows.Next() {
		row, into := make([]any, len(columns)), make([]any, len(columns))
		for i := range row {
			into[i] = &row[i]
		}
		require.NoError(db.t, rows.Scan(into...))
		if at, ok := row[len(row)-1].(time.Time); ok {
			row[len(row)-1] = at.UTC().Format("2006-01-02T15:04:05.000000Z")
		}
		all = append(all, strings.TrimSpace(fmt.Sprintln(row...)))
	}
	require.NoError(db.t, rows.Err())
	return all
}

func (db ownSQL) refuses(why string) {
	db.t.Helper()
	for _, view := range []string{"likectl_counts", "likectl_likes", "likectl_items"} {
		require.ErrorContains(db.t, db.QueryRow("select count(*) from "+view+" where item_id = '404'").Scan(new(int)), why)
	}
}

func TestViewsShowWhatTheAPIShows(t *testing.T) {
	for _, c := range [][3]string{{"1", "text", "text"}, {"2", "integer", "integer"}, {"postgres", "text", "integer"}, {"postgres", "integer", "text"}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			t.Parallel()
			s := serveText(t, c[0], map[string]any{"ids.users": c[1], "ids.items": c[2], "counters": map[string]any{
				"👍":     map[string]any{"id": 10, "kind": "set", "group": "vote", "weight": 2},
				"down":  map[string]any{"id": 11, "kind": "set", "group": "vote", "weight": -1},
				"old":   map[string]any{"id": 12, "kind": "tally", "adds_to": "👍"},
				"likes": map[string]any{"id": 1, "kind": "set", "score": "loved", "weight": 3},
			}})[0]
			ctx, assembly, db, w := t.Context(), s.assembly(), openSQL(t, s), writers{caller{t, s, ""}}
			w.load("7,1,likes,2024-01-02T03:04:05.000006Z", "8,1,likes,", "7,1,👍,1998-06-01", "8,1,down,2024-01-01", "9,2,down,2024-01-01", "8,3,down,2024-01-01")
			eraseUser(t, assembly.Tier.Erasures, w.userID("9"))
			total := func(c likes.Counter, item string, n int64) store.StartingTotal {
				return store.StartingTotal{Key: store.Key{Counter: c, Item: w.item(item)}, N: n}
			}
			old := likes.ConfiguredCounter(12, true)
			_, err := assembly.SetStartingTotals(ctx, []store.StartingTotal{total(old, "1", 500), total(old, "2", 30), total(likes.Views, "2", 4)})
			require.NoError(t, err)

			require.ElementsMatch(t, []string{
				"7 post 1 likes 2024-01-02T03:04:05.000006Z", "8 post 1 likes <nil>", "7 post 1 👍 1998-06-01T00:00:00.000000Z",
				"8 post 1 down 2024-01-01T00:00:00.000000Z", "8 post 3 down 2024-01-01T00:00:00.000000Z",
			}, db.rows("select * from likectl_likes"))
			counts := db.rows("select * from likectl_counts where count <> 0")
			require.ElementsMatch(t, []string{
				"post 1 likes 2", "post 1 👍 501", "post 1 down 1", "post 1 vote 1001", "post 1 loved 6",
				"post 2 👍 30", "post 2 vote 60", "post 2 views 4", "post 3 down 1", "post 3 vote -1",
			}, counts)
			for _, row := range tables.Map(counts, strings.Fields) {
				w.until(fmt.Sprintf("%q:%s", row[2], row[3]), "GET", "/v1/count?item_type=post&counter_types=likes,views,vote&item_id="+row[1], "")
			}

			_, err = assembly.WriteCatalog(ctx, store.CatalogBatch{Table: store.ItemsTable, Rows: []store.CatalogRow{
				{Item: w.item("1"), User: w.userID("7"), Topic: new("go"), Locked: new(true)},
				{Item: w.item("2"), Level: visibility.Followers, State: visibility.Hidden},
				{Item: w.item("3"), User: w.userID("8"), Level: visibility.Private, State: visibility.Deleted},
			}})
			require.NoError(t, err)
			eraseUser(t, assembly.Tier.Erasures, w.userID("8"))
			require.ElementsMatch(t, []string{"post 1 7 go public live", "post 2 <nil> <nil> followers hidden", "post 3 <nil> <nil> private deleted"},
				db.rows("select item_type, item_id, owner_id, topic, visibility, state from likectl_items"))
			require.Equal(t, []string{"1"}, db.rows("select item_id from likectl_items where locked and owner_id = '7'"))

			require.NoError(t, assembly.Databases.EditProfile(ctx, func(p *settings.Profile) { p.Tier = 3 }))
			db.refuses("only at tiers 1 and 2")
			require.NoError(t, assembly.Databases.Tables()[0].SetNote(ctx, tables.Closed, "moved"))
			db.refuses("out of service")
		})
	}
}

func TestViewsKeepTheirGrantsAndDependents(t *testing.T) {
	t.Parallel()
	ctx, dsn := t.Context(), containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	_, err := postgres.CreateViews(ctx, dsn, ids.Text{}, t.Output()) // the server changes the types
	require.NoError(t, err)
	s := serveText(t, "1", map[string]any{"postgres.dsn": dsn})[0]
	db := openSQL(t, s)
	db.exec(`create view mine as select user_id from likectl_likes; grant select on likectl_counts to pg_monitor;
		drop index text_ids_by_name; comment on function likectl_view_parts is 'of another release'`)
	_, err = postgres.SchemaUpPartitioned(ctx, dsn, 2)
	require.NoError(t, err)
	caller{t, s, "ann"}.write("POST", "/v1/like", post("a"))
	indexed, err := postgres.CreateViews(ctx, dsn, ids.Text{}, t.Output())
	require.NoError(t, err)
	require.True(t, indexed)
	require.Equal(t, []string{"ann"}, db.rows("table mine"))

	db.exec("set role pg_monitor; set search_path = ''")
	require.Equal(t, []string{"post a likes 1"}, db.rows("table public.likectl_counts"))
	require.ErrorContains(t, db.QueryRow("table public.likectl_likes").Scan(), "permission denied")
	require.ErrorContains(t, db.QueryRow("table public.likectl_items").Scan(), "permission denied")
	db.exec("reset role; reset search_path")
	require.NoError(t, s.assembly().Databases.RecordIDs(ctx, ids.Text{}))
	db.refuses("other types of ids")
}

func TestTheManualsJoinsUseIndexes(t *testing.T) {
	page, err := os.ReadFile("../../../docs/queries.md")
	require.NoError(t, err)
	queries := regexp.MustCompile("(?s)```sql\n(select.*?);").FindAllStringSubmatch(string(page), -1)
	require.Len(t, queries, 6)
	const leftJoin = `select posts.id, coalesce(c.count, 0) as likes from posts
		left join likectl.likectl_counts c on c.item_type = 'post' and c.counter = 'likes' and c.item_id = posts.id where author_id = 7 order by likes desc`
	casts := regexp.MustCompile("`([^`\n]*cast\\((\\S+) .*?)`").FindAllStringSubmatch(string(page), -1)
	require.Len(t, casts, 2)
	items := longtest.Pick(20_000, 1_000_000)
	for _, setup := range []string{"1", "postgres"} {
		t.Run(setup, func(t *testing.T) {
			settings := map[string]any{}
			if setup == "postgres" {
				dsn := containers.SharedPostgres(t).Database(t) + "&search_path=likectl"
				_, err := postgres.SchemaUp(t.Context(), dsn)
				require.NoError(t, err)
				settings["postgres.dsn"] = dsn
			}
			s := serveText(t, "1", settings)[0]
			db := openSQL(t, s)
			// Each author has 5 posts, and has saved them. Post n has n likes.
			db.exec(fmt.Sprintf(`create table posts as with recursive s(n) as (select 1 union all select n + 1 from s where n < %d)
					select n, cast('post-' || n as text) as id, n / 5 as author_id from s;
				create index posts_by_author on posts (author_id); create unique index posts_by_id on posts (id);
				insert into text_ids select n + %d, 0, id from posts union all select author_id, 0, 'user-' || author_id from posts where n %% 5 = 0;
				insert into counters (counter, item_type, item_id, count, version) select 1, 1, n + %[2]d, n, 1 from posts where n <> 39`, items, int64(ids.FirstItem)))
			// Post 36 is hidden. The posts from 35 to 39 have the tag go.
			db.exec(fmt.Sprintf(`insert into items (item_type, item_id, owner_id, level, state, hide_counts)
					select 1, n + %d, author_id, 1, case n when 36 then 2 else 1 end, false from posts;
				create table post_tags as select id as post_id, case author_id when 7 then 'go' else id end as tag from posts;
				create index post_tags_by_tag on post_tags (tag)`, int64(ids.FirstItem)))
			edges := fmt.Sprintf("insert into edges (counter, item_type, item_id, user_id, clock, liked, liked_at%%s) select 4, 1, n + %d, author_id, 1, true, %%s from posts", int64(ids.FirstItem))
			explain, scan := "explain query plan ", `SCAN (c|e|i|o|u|posts|likectl_counts|l)\b|SEARCH [ceiou] USING (AUTOMATIC|.*\(counter=\?( AND item_type=\?)?\))`
			if setup == "postgres" {
				db.exec(fmt.Sprintf(edges, ", was", "to_timestamp(n), false") + "; analyze; alter table posts set schema public; alter table post_tags set schema public; set search_path = public")
				explain, scan = "explain (analyze, costs off) ", `Seq Scan on (counters|edges|text_ids|items|posts)|(rows=|Filter: )\d{3}`
			} else {
				db.exec(fmt.Sprintf(edges, "", "n") + "; attach 'file:" + datadir.DatabaseIn(s.cfg.Data) + "?mode=ro' as likectl")
			}
			check := func(query string, want ...string) {
				plan := strings.Join(db.rows(explain+query), "\n")
				require.Empty(t, regexp.MustCompile(scan).FindString(plan), plan)
				require.Contains(t, plan, "text_ids_by_name")
				require.Equal(t, want, db.rows(query))
			}
			sorted := []string{"post-38 38", "post-37 37", "post-36 36", "post-35 35", "post-39 0"}
			check(queries[0][1], sorted...)
			check(queries[1][1], "post-39", "post-38", "post-37", "post-36", "post-35")
			check(queries[2][1], "user-7")
			check(queries[5][1], "post-38 38", "post-37 37", "post-35 35", "post-39 0")
			check("select item_id from likectl.likectl_items where item_type = 'post' and owner_id = 'user-7' and state = 'hidden'", "post-36")

			// Each post gets one like. Those of the authors 7 and 8 are from this year, and an hour apart.
			perDay, columns, at := queries[4][1], "likectl.edges (was, ", "false, to_timestamp(%s)"
			if setup != "postgres" {
				onSQLite := regexp.MustCompile("`(date\\(.*?)`").FindStringSubmatch(string(page))[1]
				perDay, columns, at = regexp.MustCompile(`date\(.*?\)`).ReplaceAllString(perDay, onSQLite), "main.edges (", "(%s) * 1000000"
			}
			db.exec(fmt.Sprintf("insert into %sliked_at, counter, item_type, item_id, user_id, clock, liked) select "+at+", 1, 1, n + %d, 1, 1, true from posts",
				columns, fmt.Sprintf("case when n between 35 and 44 then %d + (n - 37) * 3600 else 0 end", time.Date(2026, 1, 2, 15, 0, 0, 0, time.UTC).Unix()), int64(ids.FirstItem)))
			if setup == "postgres" {
				db.exec("analyze likectl.edges")
			}
			for _, recipe := range [][]string{
				{queries[3][1], "user-8 5", "user-7 4"},
				{"select cast(day as text), likes from (" + perDay + ") d", "2026-01-03 8", "2026-01-02 2", fmt.Sprint("1970-01-01 ", items-10)},
			} {
				began := time.Now()
				require.Equal(t, recipe[1:], db.rows(recipe[0]))
				t.Log(time.Since(began), recipe[0])
			}
			if setup != "postgres" {
				return
			}
			check(leftJoin, sorted...)
			db.exec("alter table posts alter id type bigint using n; update likectl.text_ids set name = substr(name, 6) where name like 'post-%'; analyze")
			check(strings.Replace(queries[0][1], casts[0][2], casts[0][1], 1), "38 38", "37 37", "36 36", "35 35", "39 0")
			db.exec("update likectl.text_ids set name = 'undefined' where name = '39'")
			check(strings.Replace(queries[1][1], casts[1][2], casts[1][1], 1), "38", "37", "36", "35")
		})
	}
}

func TestViewsSpellItemTypesAsTheAPIDoes(t *testing.T) {
	file := filepath.Join(t.TempDir(), "likectl.yaml")
	require.NoError(t, os.WriteFile(file, []byte("items: {types: {BlogPost: 1}}"), 0o600))
	for _, setup := range []string{"1", "postgres"} {
		s := serveText(t, setup, map[string]any{"file": file})[0]
		caller{t, s, "ann"}.write("POST", "/v1/like", `{"item_type":"BlogPost","item_id":"a"}`)
		db := openSQL(t, s)
		require.Equal(t, []string{"BlogPost a likes 1"}, db.rows("select * from likectl_counts where item_type = 'BlogPost'"))
		require.Equal(t, []string{"ann"}, db.rows("select user_id from likectl_likes where item_type = 'BlogPost'"))
	}
}
