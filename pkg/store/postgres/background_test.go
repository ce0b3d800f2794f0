package postgres_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/cache/journal"
	"likectl/pkg/likes"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/logtest"
)

func TestBackgroundWork(t *testing.T) {
	t.Parallel()
	server := containers.StartPostgres(t, "wal_level=logical", "autovacuum_naptime=1", "wal_retrieve_retry_interval=100")
	t.Run("the journal is trimmed with the advised grant", func(t *testing.T) { trimWithGrant(t, newRaw(t, server)) })
	t.Run("replicated changes are recorded", func(t *testing.T) { replicatedChanges(t, newRaw(t, server), newRaw(t, server)) })
	t.Run("autovacuum is interrupted", func(t *testing.T) { duringAutovacuum(t, newRaw(t, server)) })
}

func (r raw) run(t *testing.T, statements ...string) {
	t.Helper()
	for _, s := range statements {
		require.NoError(t, r.Exec(t.Context(), s), s)
	}
}

func (r raw) holds(t *testing.T, condition string) bool {
	t.Helper()
	n, err := r.Int(t.Context(), "select ("+condition+")::int")
	require.NoError(t, err)
	return n == 1
}

func trimWithGrant(t *testing.T, r raw) {
	r.run(t, "create role app login password 'likectl'", "grant all on all tables in schema public to app",
		"revoke insert, update, delete on likectl_journal from app", "insert into follows values (1, 2)")
	var log logtest.Buffer
	c := config(strings.Replace(r.dsn, "//postgres:", "//app:", 1))
	c.Logger = slog.New(slog.NewTextHandler(&log, nil))
	s := openBy(t, c)
	s.TrimJournalNow(t.Context())
	require.Contains(t, log.String(), "select and delete")
	r.run(t, "grant delete on likectl_journal to app")
	poll(t, "the journal is empty", func() bool {
		s.TrimJournalNow(t.Context())
		return r.holds(t, "not exists (table likectl_journal)")
	})
}

func replicatedChanges(t *testing.T, from, to raw) {
	ctx, read := t.Context(), to.FollowJournal()
	require.NoError(t, to.Tables().Follow(ctx, "region", []*tables.Table{tables.Blocks}))
	from.run(t, "create publication app for table items, blocks", "select pg_create_logical_replication_slot('app', 'pgoutput')")
	to.run(t, fmt.Sprintf("create subscription app connection 'host=127.0.0.1 user=postgres password=likectl dbname=%s' "+
		"publication app with (create_slot = false, copy_data = false)", from.conn.Config().Database))
	defer to.run(t, "drop subscription app")
	_, err := read(ctx)
	require.NoError(t, err)
	replicate := func(change, arrived string, want ...journal.Bucket) {
		t.Helper()
		from.run(t, change)
		poll(t, change, func() bool { return to.holds(t, arrived) })
		got, err := read(ctx)
		require.NoError(t, err)
		require.Equal(t, want, slices.Sorted(slices.Values(got)), change)
	}
	item := journal.OfItem(likes.Item{Type: 1, ID: 5})
	replicate("insert into items (item_type, item_id, owner_id, level, state, hide_counts) values (1, 5, 7, 1, 1, false)", "exists (table items)", item)
	replicate("update items set level = 3", "select level = 3 from items", item)
	replicate("insert into blocks values (1, 2)", "exists (table blocks)", journal.OfUser(1), journal.OfUser(2))
	replicate("delete from blocks", "not exists (table blocks)", journal.OfUser(1), journal.OfUser(2))
	replicate("truncate items", "not exists (table items)", journal.All)
	changes, err := to.Tables().Changes(ctx, "region", 0, 10)
	require.NoError(t, err)
	require.Len(t, changes, 2, "other regions receive the block and its removal")
}

func duringAutovacuum(t *testing.T, r raw) {
	// Each vacuum would take many minutes.
	const slow = " set (autovacuum_vacuum_cost_delay = 100, autovacuum_vacuum_cost_limit = 1, fillfactor = 10)"
	r.run(t, "drop function likectl_journal_row cascade", "alter table follows"+slow, "alter table edges"+slow,
		"insert into follows select 1, n from generate_series(2, 50000) n",
		"insert into edges (counter, item_type, item_id, user_id, clock, liked_at, liked, was) "+
			"select 1, 1, 1, n, 1, now(), true, false from generate_series(1, 30000) n")
	vacuuming := func(table string) {
		poll(t, "autovacuum of "+table, func() bool {
			return r.holds(t, "exists (select from pg_stat_progress_vacuum where relid = '"+table+"'::regclass)")
		})
	}
	vacuuming("edges")
	require.NoError(t, r.Record(t.Context(), true, false))
	vacuuming("follows")
	r.run(t, "delete from likectl_schema where version_id = 21")
	done, err := postgres.SchemaUp(t.Context(), r.dsn)
	require.NoError(t, err)
	require.Len(t, done, 1)
}
