package postgres_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/pressly/goose/v3/lock"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/ids"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
)

// newRole creates a role that owns nothing, and returns its name and DSN.
func newRole(t *testing.T, conn *pgx.Conn, admin string) (name, dsn string) {
	t.Helper()
	name = "r" + strings.ToLower(rand.Text())
	execute(t, conn, "create role "+name+" login password 'likectl'")
	return name, strings.Replace(admin, "postgres:likectl", name+":likectl", 1)
}

const grantTables = "grant select, insert, update, delete on all tables in schema public to "

func migrated(t *testing.T) (dsn string, conn *pgx.Conn) {
	t.Helper()
	dsn = containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	return dsn, connect(t, dsn)
}

func borrow(t *testing.T, dsn string) *pgxpool.Pool {
	t.Helper()
	pool, err := pgxpool.New(context.Background(), dsn)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	return pool
}

func TestRowSecurityNeverHidesAPrivateItem(t *testing.T) {
	t.Parallel()
	for _, borrowed := range []bool{false, true} {
		r, ctx := require.New(t), t.Context()
		admin, conn := migrated(t)
		role, dsn := newRole(t, conn, admin)
		execute(t, conn, grantTables+role+"; insert into items (item_type, item_id, owner_id, level, state, hide_counts) values (1, 2, 5, 2, 1, false)")
		s := open(t, dsn)
		if borrowed {
			var err error
			s, err = postgres.OpenOn(ctx, borrow(t, dsn), "public", config(dsn))
			r.NoError(err)
		}
		poll := s.FollowJournal()
		look := func() error {
			list, err := s.Restricted(ctx, 10)
			if err == nil {
				r.Len(list.Items, 1)
			}
			return err
		}
		r.NoError(look())

		execute(t, conn, "alter table items enable row level security")
		r.ErrorContains(look(), "row-level security")
		for _, policy := range []string{
			"select",
			"create policy public_ones on items using (level = 1)",
			"create policy others on items to pg_monitor using (true)",
			"create policy reads on items for select using (true)",
		} {
			execute(t, conn, policy)
			r.ErrorContains(look(), "create policy", policy)
			_, err := postgres.Open(ctx, config(dsn))
			r.ErrorContains(err, "row-level security hides rows of items", policy)
		}
		r.ErrorContains(inspect(t, dsn).Schema, "row-level security")

		execute(t, conn, fmt.Sprintf("create policy whole on items using (current_user = '%s')", role))
		r.NoError(look())
		r.NoError(commit(ctx, s, like(1, 7)))
		r.NoError(inspect(t, dsn).Schema)
		_, err := poll(ctx)
		r.NoError(err)

		execute(t, conn, "create policy narrow on items as restrictive using (level = 1)")
		_, err = poll(ctx)
		r.ErrorContains(err, "row-level security")
		r.ErrorContains(look(), "row-level security")
		execute(t, conn, "drop policy narrow on items")
		changed, err := poll(ctx)
		r.NoError(err)
		r.Equal([]journal.Bucket{journal.All}, changed, "a cache may have been filled meanwhile")
	}
}

func TestARoleThatOwnsNothingWhereFunctionsAreNotPublic(t *testing.T) {
	t.Parallel()
	r, ctx, admin := require.New(t), t.Context(), containers.SharedPostgres(t).Database(t)
	conn := connect(t, admin)
	role, dsn := newRole(t, conn, admin)
	reader, readerDSN := newRole(t, conn, admin)
	execute(t, conn, "alter default privileges revoke execute on functions from public")
	_, err := postgres.SchemaUp(ctx, admin)
	r.NoError(err)
	execute(t, conn, grantTables+role)
	r.Contains(inspect(t, dsn).Denied, "execute on likectl_counts")

	_, err = postgres.SchemaUpPartitioned(ctx, admin, 2)
	r.NoError(err)
	_, err = postgres.CreateViews(ctx, admin, ids.Text{}, t.Output())
	r.NoError(err)
	r.Empty(inspect(t, dsn).Denied)
	r.NoError(postgres.SchemaUpOn(ctx, borrow(t, dsn), "public"))
	s := open(t, dsn)
	r.NoError(commit(ctx, s, like(1, 7)))
	r.NoError(s.Tables().SetNote(ctx, "policy", "{}"))
	r.NoError(s.EraseInJournal(ctx, 1))
	execute(t, conn, "insert into item_types values ('post', 1); grant select on likectl_counts to "+reader)
	r.Equal("1", text(t, connect(t, readerDSN), "select count::text from likectl_counts"))

	execute(t, conn, "revoke usage on schema public from public")
	_, err = postgres.Open(ctx, config(dsn+"&search_path=public"))
	r.ErrorContains(err, "grant usage on schema public")
}

func TestOnlyWritersMayEraseInTheJournal(t *testing.T) {
	t.Parallel()
	admin, conn := migrated(t)
	role, dsn := newRole(t, conn, admin)
	may := func(who string) string {
		return text(t, conn, "select has_function_privilege('"+who+"', 'likectl_journal_erase(int)', 'execute')::text")
	}
	require.Equal(t, "false", may("public"))
	execute(t, conn, grantTables+role)
	require.NoError(t, open(t, dsn).EraseInJournal(t.Context(), 1), "the privileges on the tables are enough")

	// An earlier release left the function open, and needed no update on the journal.
	execute(t, conn, "grant execute on function likectl_journal_erase to public; revoke update on likectl_journal from "+role)
	_, err := postgres.SchemaUp(t.Context(), admin)
	require.NoError(t, err)
	require.Equal(t, "false true", may("public")+" "+may(role))
	require.NoError(t, open(t, dsn).EraseInJournal(t.Context(), 1))
}

// It is not parallel, because another test drops the role anon.
func TestSchemaUpShutsOutSupabasesRoles(t *testing.T) {
	r, ctx := require.New(t), t.Context()
	dsn := containers.SharedPostgres(t).Database(t)
	conn := connect(t, dsn)
	execute(t, conn, "do $$ begin create role anon; exception when duplicate_object then end $$")
	defer execute(t, conn, "drop owned by anon")
	for _, kind := range []string{"tables", "sequences", "functions"} {
		execute(t, conn, "alter default privileges grant all on "+kind+" to anon, public")
	}
	execute(t, conn, "create table posts (id int)")

	const open = `select concat_ws(' ',
		(select string_agg(relname, ' ' order by relname) from pg_class where relnamespace = 'public'::regnamespace and case relkind
			when 'S' then has_sequence_privilege('anon', oid, 'usage, update') when 'i' then false
			else has_any_column_privilege('anon', oid, 'select, insert') end),
		(select string_agg(proname, ' ') from pg_proc where prosecdef and has_function_privilege('anon', oid, 'execute')))`
	_, err := postgres.SchemaUpPartitioned(ctx, dsn, 2)
	r.NoError(err)
	_, err = postgres.CreateViews(ctx, dsn, ids.Text{}, t.Output())
	r.NoError(err)
	r.Equal("posts likectl_view_parts", text(t, conn, open), "the application's own table, and the names of the counters")
	r.Equal("true", text(t, conn, "select has_sequence_privilege('public', 'likectl_set_generation', 'select')::text"))

	// An earlier release has left such grants.
	execute(t, conn, "grant all on edges, likectl_likes to anon; grant select (item_id) on items to public; grant all on function likectl_journal_erase to anon")
	_, err = postgres.SchemaUp(ctx, dsn)
	r.NoError(err)
	r.Equal("posts likectl_view_parts", text(t, conn, open))
}

func TestLaterRelationsIgnoreDefaultPrivileges(t *testing.T) {
	t.Parallel()
	r, ctx := require.New(t), t.Context()
	admin, conn := migrated(t)
	anon, _ := newRole(t, conn, admin)
	role, dsn := newRole(t, conn, admin)
	execute(t, conn, grantTables+role+"; drop table if exists likectl_notes; alter default privileges grant all on tables to public, "+anon+
		"; alter default privileges grant all on sequences to "+anon)
	s := open(t, admin)
	r.NoError(s.SyncViews(ctx, ids.Text{}))
	options := "security_invoker=true,security_barrier=true"
	if text(t, conn, "show server_version_num") < "150000" {
		options = "security_barrier=true"
	}
	execute(t, conn, "alter view likectl_likes set ("+options+"); comment on function likectl_view_parts is 'of another release'")
	r.NoError(s.SyncViews(ctx, ids.Text{}))
	_, err := postgres.SchemaUpPartitioned(ctx, admin, 2)
	r.NoError(err)
	r.NoError(s.Tables().Follow(ctx, "copy", []*tables.Table{tables.Edges}))

	r.Empty(text(t, conn, `select coalesce(string_agg(relname, ' '), '') from pg_class where relnamespace = 'public'::regnamespace and case
		when relkind = 'S' then has_sequence_privilege('`+anon+`', oid, 'update') else has_table_privilege('`+anon+`', oid, 'select') end`))
	r.Equal("{"+options+"}", text(t, conn, "select reloptions::text from pg_class where relname = 'likectl_likes'"))
	r.NoError(commit(ctx, open(t, dsn), like(1, 7)), "a role that wrote likes goes on")
}

func TestIndexBuildsOutlastARolesTimeouts(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	dsn, conn := migrated(t)
	writer := connect(t, dsn)
	execute(t, conn, earlierIndexesSQL+";"+historiesSQL+`; do $$ begin
		execute format('alter database %I set statement_timeout = 1000', current_database());
		execute format('alter database %I set lock_timeout = 500', current_database()); end $$`)
	execute(t, writer, "begin; update edges set was = was where user_id = 99 and item_id = 1")
	var build errgroup.Group
	ended := make(chan struct{})
	build.Go(func() error { defer close(ended); _, err := postgres.BuildIndexes(ctx, dsn, t.Output()); return err })
	poll(t, "the build has waited for longer than the timeouts", func() bool {
		select {
		case <-ended:
			return true
		default:
			return text(t, conn, `select count(*)::text from pg_stat_activity
				where datname = current_database() and query like 'create index%' and query_start < now() - interval '1.2 s'`) == "1"
		}
	})
	execute(t, writer, "rollback")
	require.NoError(t, build.Wait())
}

func TestMigratingDoesNotWaitForTheApplicationsGoose(t *testing.T) {
	t.Parallel()
	dsn, conn := migrated(t)
	execute(t, conn, fmt.Sprintf("select pg_advisory_lock(%d)", lock.DefaultLockID))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.NoError(t, postgres.SchemaUpOn(ctx, borrow(t, dsn), "public"))
}

func TestRestrictedItemsHaveAnIndex(t *testing.T) {
	t.Parallel()
	dsn, conn := migrated(t)
	execute(t, conn, `drop index if exists items_restricted; insert into items (item_type, item_id, owner_id, level, state, hide_counts)
		select 1, n, 0, case n when 9 then 2 else 1 end, 1, false from generate_series(1, 20000) n; analyze items`)
	made, err := postgres.BuildIndexes(t.Context(), dsn, t.Output())
	require.NoError(t, err)
	require.True(t, made)
	s := open(t, dsn)
	list, err := s.Restricted(t.Context(), 10)
	require.NoError(t, err)
	require.Len(t, list.Items, 1)
	require.NoError(t, s.Close()) // its sessions report their statistics
	poll(t, "the index was used", func() bool {
		return text(t, conn, "select (idx_scan > 0)::text from pg_stat_user_indexes where indexrelname = 'items_restricted'") == "true"
	})
}
