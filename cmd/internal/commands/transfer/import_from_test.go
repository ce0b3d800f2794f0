package transfer

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/cmd/internal/cli"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

func TestMain(m *testing.M) {
	// pgx closes a broken connection in the background, for up to 15 s.
	containers.Main(m, goleak.IgnoreAnyFunction("github.com/jackc/pgx/v5/pgconn.(*PgConn).asyncClose.func1"))
}

func TestImportFromPostgres(t *testing.T) {
	dsn := containers.SharedPostgres(t).Database(t)
	conn, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(t.Context())) }()
	sql := func(text string) {
		_, err := conn.Exec(t.Context(), text)
		require.NoError(t, err)
	}
	sql(`create table votes (id serial, member bigint, post_id int, made timestamp, active bool default true);
		insert into votes (member, post_id, made) select n, 1 + n % 9, '2018-02-03 04:05:06.5' from generate_series(1, 10001) n;
		alter database ` + conn.Config().Database + ` set datestyle = 'SQL, DMY'`)
	data := t.TempDir()
	from := func(dsn, query string) (out, errOut string, code int, err error) {
		return executeImport(t.Context(), nil, "--from", dsn, "--query", query, "--data", data, "--create", "--output", "json",
			"--columns", "user_id=member,item_id=post_id,liked_at=made,action=active", "--item-type", "post", "--timezone", "+01:00")
	}

	out, errOut, _, err := from(dsn, "select * from votes;")
	require.NoError(t, err)
	require.EqualValues(t, 10001, decode(t, out).Changed, "more than one fetch")
	require.Contains(t, errOut, `ignored the columns ["id"]`)
	require.Equal(t, time.Date(2018, 2, 3, 3, 5, 6, 500e6, time.UTC), likersOf(t, data)[0].LikedAt)

	sql(`insert into votes (member, post_id, made) values (20000, 1, '2019-01-01'), (20001, 1, null);
		update votes set active = false, made = '2019-01-01' where member = 9`)
	out, _, _, err = from(dsn, "select * from votes order by member desc")
	require.NoError(t, err)
	require.EqualValues(t, 3, decode(t, out).Changed, "a second run catches up")
	tr := tier(t, data)
	require.EqualValues(t, 10002, total(t, tr.Tier.Service))
	require.NoError(t, tr.Close(t.Context()))

	const columns = "select member, post_id, made, active"
	for query, want := range map[string]string{
		"delete from votes returning *":                                        "must be one SELECT",
		"select 1; commit; delete from votes":                                  "must be one SELECT",
		"with d as (delete from votes returning *) select * from d":            "must be one SELECT",
		columns + ", nextval('votes_id_seq') from votes":                       "read-only transaction",
		columns + ", 1 / (id - 5) from votes":                                  "division by zero",
		columns + ", pg_terminate_backend(pg_backend_pid()) from votes":        "terminating connection",
		"select member, post_id from votes":                                    `no column "active"`,
		"select -1 as member, post_id, made, active from votes where id = 100": `record 1: user_id "-1"`,
	} {
		_, _, _, err := from(dsn, query)
		require.ErrorContains(t, err, want, query)
	}
	var rows int
	require.NoError(t, conn.QueryRow(t.Context(), "select count(*) from votes").Scan(&rows))
	require.Equal(t, 10003, rows)

	u, err := url.Parse(dsn)
	require.NoError(t, err)
	u.User = url.UserPassword("nobody", "hunter2")
	out, errOut, code, err := from(u.String(), "select 1")
	require.Equal(t, cli.Failure, code)
	require.NotContains(t, out+errOut+err.Error(), "hunter2")
}

func TestAMistypedDatabaseURLDoesNotShowItsPassword(t *testing.T) {
	for _, args := range [][]string{
		{"postgres://app:hunter2@127.0.0.1/shop"},
		{"--from", "postgres://app:hunter2@127.0.0.1/shop"},
		{"--from", "postgres://app:hunter2@127.0.0.1:port/shop", "--query", "select 1"},
		{"--from", "postgres://127.0.0.1:1/hunter2@127.0.0.1/shop", "--query", "select 1"},
	} {
		out, errOut, code, err := executeImport(t.Context(), nil, args...)
		require.Equal(t, cli.Usage, code, "%v", err)
		require.NotContains(t, out+errOut+err.Error(), "hunter2")
	}
}

func TestWithOnlyADSNAnImportKnowsTheStoresSettings(t *testing.T) {
	dsn, data := containers.SharedPostgres(t).MigratedDatabase(t, "schema", postgres.SchemaUp), t.TempDir()
	file := write(t, "likectl.yaml", fmt.Sprintf("postgres: {dsn: %q}\nids: {users: text, items: text}\nitems: {types: {recipe: 1}}\n", dsn))
	importBack(t, write(t, "first.csv", "user_id,item_type,item_id\nbob,recipe,/rice\n"), "-c", file, "--data", data)

	out, _, _, err := executeImport(t.Context(), strings.NewReader("user_id,item_type,item_id\nann,recipe,/rice\n"), "-", "--dsn", dsn, "--data", data, "--output", "json")
	require.NoError(t, err)
	require.EqualValues(t, 1, decode(t, out).Changed)

	out, _, _, err = executeExport(t.Context(), NewExportCmd(), "--user", "ann", "--dsn", dsn, "--data", t.TempDir())
	require.NoError(t, err)
	require.Contains(t, out, `"ann",recipe,"/rice"`)
}
