package doctor

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

// operator follows doctor's advice in one database.
type operator struct {
	t    *testing.T
	conn *pgx.Conn
	cfg  config.Config
}

func newOperator(t *testing.T, dsn string) operator {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return operator{t, conn, remote(t, dsn)}
}

func (o operator) exec(sql string) {
	o.t.Helper()
	_, err := o.conn.Exec(o.t.Context(), sql)
	require.NoError(o.t, err, sql)
}

func (o operator) role() string {
	name := "r" + strings.ToLower(rand.Text())
	o.exec("create role " + name + " login password 'likectl'")
	return name
}

// findings returns the bad findings, except those about the server, which other tests share.
func (o operator) findings() map[string]Finding {
	bad := map[string]Finding{}
	for _, f := range Run(o.t.Context(), o.cfg, 1).Findings {
		if f.State != OK && !slices.Contains([]string{"postgres copies", "postgres connections", "postgres transactions"}, f.Check) {
			bad[f.Check] = f
		}
	}
	return bad
}

// follow runs the SQL at the end of a finding's advice.
func (o operator) follow(check string) {
	o.t.Helper()
	all := o.findings()
	_, sql, ok := strings.Cut(all[check].Do, "run: ")
	if !ok {
		_, sql, ok = strings.Cut(all[check].Found, "run: ")
	}
	require.True(o.t, ok, "%s in %v", check, all)
	for statement := range strings.SplitSeq(sql, "; ") {
		o.exec(statement)
	}
}

func TestTheAdviceEndsDefaultGrants(t *testing.T) {
	t.Parallel()
	ctx, dsn := t.Context(), containers.SharedPostgres(t).Database(t)
	o := newOperator(t, dsn)
	anon, app := o.role(), o.role()
	for _, kind := range []string{"tables", "sequences", "functions"} {
		o.exec("alter default privileges grant all on " + kind + " to " + anon)
	}
	o.exec("create table posts (id int)")
	_, err := postgres.SchemaUp(ctx, dsn)
	require.NoError(t, err)
	_, err = postgres.CreateViews(ctx, dsn, ids.Text{}, t.Output())
	require.NoError(t, err)
	// An earlier release left the first two grants. The last one is the manual's.
	o.exec("grant all on likectl_likes, likectl_items to " + anon + "; grant execute on function likectl_journal_erase to public; " +
		"grant select (user_id) on edges to public; grant select on likectl_counts to " + app)

	o.follow("postgres grants")
	require.Empty(t, o.findings())
	var open string
	require.NoError(t, o.conn.QueryRow(ctx, `select concat_ws(' ',
		(select string_agg(relname, ' ') from pg_class where relnamespace = 'public'::regnamespace and case relkind
			when 'S' then has_sequence_privilege($1, oid, 'usage, update') when 'i' then false else has_any_column_privilege($1, oid, 'select, insert') end),
		(select string_agg(proname, ' ') from pg_proc where prosecdef and has_function_privilege($1, oid, 'execute')))`, anon).Scan(&open))
	require.Equal(t, "posts likectl_view_parts", open, "the application's own table, and the names of the counters")
	o.exec("set role " + app + "; table likectl_counts")
}

func TestTheAdviceLetsARoleThatOwnsNothingWork(t *testing.T) {
	t.Parallel()
	dsn := migrated(t, containers.SharedPostgres(t))
	o := newOperator(t, dsn)
	role := o.role()
	o.cfg.Postgres.DSN = config.Secret(strings.Replace(dsn, "postgres:likectl", role+":likectl", 1))
	o.exec("create table posts (id int); revoke execute on all functions in schema public from public; " +
		"grant select on likectl_schema to " + role + "; alter table items enable row level security; alter table likectl_meta enable row level security")
	o.follow("postgres schema")
	require.Equal(t, Fail, o.findings()["postgres privileges"].State)
	o.follow("postgres privileges")
	require.Empty(t, o.findings())
	_, err := o.conn.Exec(t.Context(), "set role "+role+"; table posts")
	require.ErrorContains(t, err, "permission denied", "the advice grants nothing of the application's")

	o.exec("revoke execute on function likectl_counts from " + role)
	require.Equal(t, Fail, o.findings()["postgres privileges"].State)
}

func TestMissingAndInvalidIndexesAreListed(t *testing.T) {
	t.Parallel()
	dsn := migrated(t, containers.SharedPostgres(t))
	o := newOperator(t, dsn)
	o.exec("drop index blocks_by_blocked, counters_by_item, edges_by_fortnight; update pg_index set indisvalid = false where indexrelid = 'items_by_owner'::regclass")
	require.Contains(t, o.findings()["postgres indexes"].Found, "counters_by_item, edges_by_fortnight")
	_, err := postgres.BuildIndexes(t.Context(), dsn, t.Output())
	require.NoError(t, err)
	require.Contains(t, o.findings()["postgres damaged indexes"].Found, "blocks_by_blocked is missing, items_by_owner is invalid")
	o.follow("postgres damaged indexes")
	require.Empty(t, o.findings())
}
