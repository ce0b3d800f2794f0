package postgres_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/longtest"
	"likectl/testcontainers/support/memory"
)

// text runs a query the way an application behind a pooler would, and returns its one value.
func text(t *testing.T, conn *pgx.Conn, query string) (value string) {
	t.Helper()
	require.NoError(t, conn.QueryRow(t.Context(), query, pgx.QueryExecModeSimpleProtocol).Scan(&value))
	return value
}

func execute(t *testing.T, conn *pgx.Conn, statements string) {
	t.Helper()
	_, err := conn.Exec(t.Context(), statements)
	require.NoError(t, err)
}

func countOf(t *testing.T, s store.Edges) store.CountRow {
	t.Helper()
	out := make([]store.CountRow, 1)
	require.NoError(t, s.Counts(t.Context(), likes.Likes, []likes.Item{{Type: 1, ID: 7}}, out))
	return out[0]
}

// The pooler has one session, which likectl shares with the team's own application.
func TestNothingOutlivesATransactionBehindAPooler(t *testing.T) {
	server := containers.SharedPostgres(t)
	direct := server.Database(t)
	execute(t, connect(t, direct), `do $$ begin
		execute format('alter database %I set default_transaction_isolation = serializable', current_database());
		execute format('alter database %I set synchronous_commit = off', current_database()); end $$`)
	shared := containers.StartPgBouncer(t, server.Addr(), 1).Through(t, direct)
	application := connect(t, shared)
	const state = `select concat_ws(' ', pg_backend_pid(), (select string_agg(name || '=' || setting, ' ' order by name) from pg_settings
			where name <> 'application_name' and name not like 'plpgsql.%'),
		(select count(*) from pg_prepared_statements), (select count(*) from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()))`
	before := text(t, application, state)
	untouched := func(by string) {
		t.Helper()
		require.Equal(t, before, text(t, application, state), by)
	}

	dsn := shared + "&search_path=likes"
	_, err := postgres.SchemaUpPartitioned(t.Context(), dsn, 2)
	require.NoError(t, err)
	untouched("schema up")
	found := inspect(t, dsn)
	require.NoError(t, found.Schema)
	require.True(t, found.Pooled)
	require.False(t, found.ReadOnly)
	untouched("doctor")

	execute(t, application, `create table public.seen (settings text);
		create function public.see() returns trigger language plpgsql as $$ begin
			insert into public.seen values (concat_ws(' ', current_setting('transaction_isolation'), current_setting('synchronous_commit'),
				current_setting('statement_timeout'), current_setting('enable_seqscan')));
			return null;
		end $$;
		create trigger see after insert on likes.counters for each row execute function public.see()`)
	s := open(t, dsn)
	require.NoError(t, s.RegisterItemTypes(t.Context(), map[string]likes.ItemType{"post": 1}))
	require.NoError(t, s.ClaimSecret(t.Context(), "aa", false))
	require.NoError(t, s.ProbeWrite(t.Context()))
	require.NoError(t, commit(t.Context(), s, like(1, 7), like(2, 7)))
	require.Equal(t, int64(2), countOf(t, s).N)
	requireExact(t, s)
	names := []ids.Entry{{Key: 5, Digest: 6, Text: "/article"}}
	_, err = s.AddNames(t.Context(), names)
	require.NoError(t, err)
	stored, err := s.Names(t.Context(), ids.KeysOf(names))
	require.NoError(t, err)
	require.Equal(t, names, stored)
	release, err := s.LockMove(t.Context())
	require.NoError(t, err)
	release()
	untouched("serve")
	require.Equal(t, "read committed on 10s off", text(t, application, "select settings from public.seen"), "a like runs under likectl's settings")
}

func TestHostedSuitesBehindAPooler(t *testing.T) {
	longtest.Only(t, "stores")
	server := containers.SharedPostgres(t)
	pooler := containers.StartPgBouncer(t, server.Addr(), 6)
	behind := func(tb testing.TB, cached bool) raw {
		dsn := server.MigratedDatabase(tb, "likectl_schema", postgres.SchemaUp)
		c := config(pooler.Through(tb, dsn))
		c.Cached = cached
		return raw{Store: openBy(tb, c), conn: connect(tb, dsn), dsn: dsn}
	}
	t.Run("store", func(t *testing.T) {
		storetest.Run(t, func(tb testing.TB) storetest.Store { return behind(tb, false) })
	})
	t.Run("bulk", func(t *testing.T) { storetest.RunBulk(t, behind(t, false), memory.New()) })
	t.Run("journal", func(t *testing.T) { storetest.RunJournal(t, behind(t, false), 100_000) })
	t.Run("transfer", func(t *testing.T) { storetest.RunTransfer(t, behind(t, false)) })
	t.Run("ledger", func(t *testing.T) {
		storetest.RunLedger(t, func(tb testing.TB) storetest.LedgerStore { return behind(tb, true) })
	})
}

func TestAPoolerGetsNoCancelRequests(t *testing.T) {
	server := containers.SharedPostgres(t)
	pooler := containers.StartPgBouncer(t, server.Addr(), 2)
	dsn := server.MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	s := openBy(t, config(pooler.Through(t, dsn)))
	execute(t, connect(t, dsn), "begin; lock table likectl_meta, likectl_log")
	for range 2 { // first a statement waits for the lock, and then the setup of a new connection
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		_, err := s.Progress(ctx, "likes")
		cancel()
		require.Error(t, err)
	}
	require.NoError(t, s.Close())
	require.Eventually(t, func() bool {
		log := pooler.Output()
		return strings.Count(log, "login attempt") <= strings.Count(log, "closing because: client c")+strings.Count(log, "closing because: client u")
	}, time.Minute, 100*time.Millisecond)
	require.NotContains(t, pooler.Output(), "cancel")
}

// Instances of an earlier release may be running, and their connections would keep the old epoch.
func TestTheRecordOfAnEarlierReleaseKeepsItsEpoch(t *testing.T) {
	r := newRaw(t, containers.SharedPostgres(t))
	before := epochOf(t, r, like(1, 7))
	execute(t, r.conn, "update likectl_meta set server_id = split_part(server_id, '/', 1)")
	require.Equal(t, before, countOf(t, open(t, r.dsn)).Version.Epoch)
	require.Contains(t, text(t, r.conn, "select server_id from likectl_meta"), "/")
}

func TestHistoryOnlyGrows(t *testing.T) {
	for name, c := range map[string]struct {
		before string // what was recorded on the server before this one
		rises  bool
	}{
		"restart":                                   {"server_started = 1", false},
		"upgrade of a promoted database":            {"server_started = 1, server_timeline = 3, server_id = '1'", true},
		"timeline reset in place":                   {"server_started = 1, server_timeline = 3", true},
		"restore into another cluster":              {"server_started = 1, server_id = '1'", true},
		"restore of a dump into the same cluster":   {"server_started = 1, server_id = server_id || '0'", true},
		"last seen by a role without WAL functions": {"server_started = 1, server_timeline = null, server_id = null", true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRaw(t, containers.SharedPostgres(t))
			execute(t, r.conn, "update likectl_meta set history = 3")
			postgres.CloseIdle(r.Store)
			before := epochOf(t, r, like(1, 7))
			execute(t, r.conn, "update likectl_meta set "+c.before)

			passive := config(r.dsn)
			passive.Passive = true
			openBy(t, passive)
			require.Equal(t, "1", text(t, r.conn, "select server_started::text from likectl_meta"), "a check records nothing")

			postgres.CloseIdle(r.Store)
			after := epochOf(t, r, like(2, 7))
			require.Greater(t, after>>32, before>>32+1000, "a backup may have been restored, which lacks the latest epochs")
			require.GreaterOrEqual(t, uint32(after), uint32(before))
			require.Equal(t, c.rises, uint32(after) > uint32(before))
			require.Equal(t, after, countOf(t, open(t, r.dsn)).Version.Epoch, "all instances agree")
		})
	}
}

// Stores that run through a real pg_upgrade of a promoted cluster, one of them behind a pooler
// that keeps its connections open, go on in a later epoch: their counts win over cached ones.
func TestHostedUpgradeOfAPromotedDatabase(t *testing.T) {
	longtest.Only(t, "stores")
	server := containers.StartPromoted(t)
	dsn := server.DSN
	_, err := postgres.SchemaUp(t.Context(), dsn)
	require.NoError(t, err)
	direct, pooled := open(t, dsn), open(t, containers.StartPgBouncer(t, server.Addr, 2).Through(t, dsn))
	before := epochOf(t, direct, like(1, 7))
	require.Equal(t, before, epochOf(t, pooled, like(2, 7)))
	const timeline = "select timeline_id::text from pg_control_checkpoint()"
	conn := connect(t, dsn)
	execute(t, conn, "checkpoint")
	require.Equal(t, "2", text(t, conn, timeline))

	server.Upgrade(t)
	require.Equal(t, "1", text(t, connect(t, dsn), timeline))
	after := epochOf(t, pooled, like(3, 7))
	require.Greater(t, after, before)
	require.Equal(t, after, epochOf(t, direct, like(4, 7)))
	restarted := countOf(t, open(t, dsn))
	require.Equal(t, int64(4), restarted.N)
	require.Equal(t, after, restarted.Version.Epoch)
}

func TestNamesThatAreTakenAreRefusedBeforeAnythingIsMade(t *testing.T) {
	dsn := containers.SharedPostgres(t).Database(t)
	conn := connect(t, dsn)
	execute(t, conn, "create table items (sku text); create view follows as select 1; create type blocks as enum ('a')")
	const objects = "select count(*)::text from pg_class where relnamespace = 'public'::regnamespace"
	before := text(t, conn, objects)

	done, err := postgres.SchemaUp(t.Context(), dsn)
	require.ErrorIs(t, err, likes.ErrInvalid)
	require.ErrorContains(t, err, "already has items, blocks, follows")
	require.ErrorContains(t, err, "postgres.schema")
	require.Empty(t, done)
	require.ErrorContains(t, inspect(t, dsn).Schema, "postgres.schema", "doctor says the same")

	own := dsn + "&search_path=likectl"
	_, err = postgres.SchemaUp(t.Context(), own)
	require.NoError(t, err)
	s := open(t, own)
	require.NoError(t, commit(t.Context(), s, like(1, 7)))
	requireExact(t, s)
	require.Equal(t, "1", text(t, conn, "select count(*)::text from likectl.edges"))
	require.Equal(t, before, text(t, conn, objects))
}

func TestRoleWithoutWALFunctions(t *testing.T) {
	server := containers.SharedPostgres(t)
	admin := server.MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	conn := connect(t, admin)
	execute(t, conn, `drop role if exists hosted, anon; create role hosted login password 'likectl'; create role anon;
		grant select, insert, update, delete on all tables in schema public to hosted;
		revoke delete on blocks from hosted; grant update on edges to anon;
		do $$ declare f regprocedure; begin
			for f in select oid from pg_proc where proname ~ '^pg_(.*wal|control|logical)' loop
				execute format('revoke execute on function %s from public', f);
			end loop; end $$`)
	dsn := strings.Replace(admin, "postgres:likectl", "hosted:likectl", 1)

	s := open(t, dsn)
	before := epochOf(t, s, like(1, 7))
	require.NoError(t, s.ProbeWrite(t.Context()))
	require.Equal(t, before, countOf(t, open(t, admin)).Version.Epoch, "a role that sees more agrees")
	execute(t, conn, "update likectl_meta set server_started = 1")
	postgres.CloseIdle(s)
	require.Greater(t, epochOf(t, s, like(2, 7)), before, "a restart may have been a failover")

	found := inspect(t, dsn)
	require.True(t, found.NoTimeline)
	require.Equal(t, []string{"anon"}, found.Grantees)
	require.Equal(t, []string{"delete on blocks"}, found.Denied)
}

func TestRestrictedListsAllThatIsNotOpen(t *testing.T) {
	r := newRaw(t, containers.SharedPostgres(t))
	execute(t, r.conn, `insert into items (item_type, item_id, owner_id, level, state, hide_counts) values
			(1, 1, 5, 1, 1, false), (1, 2, 5, 2, 1, false), (1, 3, 0, 1, 3, false), (1, 4, 5, 1, 1, true), (1, 5, 6, 1, 1, false), (1, 6, 7, 1, 1, false);
		insert into items (item_type, item_id, owner_id, level, state, hide_counts, locked) values (1, 7, 5, 1, 1, false, true);
		insert into item_blocks (item_type, item_id, blocked_id) values (1, 9, 5), (1, 9, 6);
		insert into blocks values (6, 7)`)
	posts := func(ids ...likes.ItemID) (items []likes.Item) {
		for _, id := range ids {
			items = append(items, likes.Item{Type: 1, ID: id})
		}
		return items
	}
	list, err := r.Restricted(t.Context(), 11)
	require.NoError(t, err)
	require.ElementsMatch(t, posts(2, 3, 4, 7, 9), list.Items)
	require.ElementsMatch(t, posts(5, 6), list.Owned)
	require.ElementsMatch(t, []likes.UserID{6, 7}, list.Users)
	require.ElementsMatch(t, posts(7), list.Locked)
	require.ElementsMatch(t, []likes.UserID{5, 6}, list.Barred)
	list, err = r.Restricted(t.Context(), 10)
	require.NoError(t, err)
	require.Nil(t, list, "a part of the list would open the rest")

	list, err = r.Blocking(t.Context(), 5)
	require.NoError(t, err)
	require.Equal(t, posts(9), list.Items)
	require.ElementsMatch(t, []likes.UserID{6, 7}, list.Users)
	require.ElementsMatch(t, []likes.UserID{5, 6}, list.Barred)
}
