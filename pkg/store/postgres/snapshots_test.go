package postgres_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

// openSnapshot returns the connection of a transaction that keeps all later row versions.
func openSnapshot(t *testing.T, dsn string) *pgx.Conn {
	t.Helper()
	conn := connect(t, dsn)
	execute(t, conn, "begin isolation level repeatable read; select from counters")
	return conn
}

// pagesOf runs a prepared statement, and returns the pages that it has used.
func pagesOf(t *testing.T, conn *pgx.Conn, name, args string) int {
	t.Helper()
	var plans []struct {
		Plan struct {
			Hit  int `json:"Shared Hit Blocks"`
			Read int `json:"Shared Read Blocks"`
		}
	}
	explain := fmt.Sprintf("explain (analyze, buffers, format json) execute %s(%s)", name, args)
	require.NoError(t, conn.QueryRow(t.Context(), explain, pgx.QueryExecModeSimpleProtocol).Scan(&plans))
	return plans[0].Plan.Hit + plans[0].Plan.Read
}

func TestOldVersionsOfOffsetsAreNotRead(t *testing.T) {
	t.Parallel()
	r := newCached(t, containers.SharedPostgres(t))
	lease(t, r, 64)
	openSnapshot(t, r.dsn)
	execute(t, r.conn, postgres.SessionSQL(time.Minute)+"; set likectl.announces = on")
	statements := map[string]string{
		"likectl_lease":       "'likes', 64, 'a', 60000000, false",
		"likectl_renew":       "'likes', 8, 'a', 60000000, false, '{0,1,2,3,4,5,6,7}'",
		"likectl_advance":     "'likes', '{1,2}', '{1,1}', '{0,0}', '{0,0}', array[''::bytea, ''], 60000000, ''",
		"likectl_progress":    "'likes'",
		"likectl_edges_at":    "'likes', '{1}', '{1}', '{3}', '{7}', '{1}', '{2}', array[gen_random_uuid()]",
		"likectl_counts_at":   "'likes', '{1}', '{1}', '{3}', '{1}'",
		"likectl_events_at":   "'likes', '{3}', '{1}', '{3}', array[gen_random_uuid()], '{1}'",
		"likectl_read_counts": "'likes', '{}', '{}', '{}', '{}', '{}', '{}', '{1,2}', false",
		"likectl_preload":     "'{}', '{}', '{}', '{}', 10, false, '{}', '{}', '{}', '{}', 'likes', '{1,2}'",
	}
	for name := range statements {
		execute(t, r.conn, fmt.Sprintf("prepare %s as %s", name, postgres.StatementSQL(name)))
	}
	// The least of a few runs leaves out planning, and the rare update that must begin a new page.
	pagesAfter := func(windows int) map[string]int {
		execute(t, r.conn, fmt.Sprintf("do $$ begin for i in 1..%d loop update likectl_log set until = until; end loop; end $$", windows))
		execute(t, r.conn, "analyze likectl_log") // the planner then sees few rows in many pages
		pages := map[string]int{}
		for name, args := range statements {
			pages[name] = min(pagesOf(t, r.conn, name, args), pagesOf(t, r.conn, name, args), pagesOf(t, r.conn, name, args))
		}
		return pages
	}
	few := pagesAfter(50)
	many := pagesAfter(450)
	for name := range statements {
		require.Positive(t, few[name], name)
		require.LessOrEqual(t, many[name], 2*few[name], "%s, with ten times the versions and an index that is one level deeper", name)
	}
}

func TestARenewalRewritesNoOffsets(t *testing.T) {
	t.Parallel()
	r := newCached(t, containers.SharedPostgres(t))
	const newestVersion = "select max(xmin::text::bigint) from likectl_log"
	held := lease(t, r, 8)
	before, err := r.Int(t.Context(), newestVersion)
	require.NoError(t, err)
	require.Equal(t, held, lease(t, r, 8))
	after, err := r.Int(t.Context(), newestVersion)
	require.NoError(t, err)
	require.Equal(t, before, after)

	execute(t, r.conn, "update likectl_log set until = now()")
	all, err := r.Progress(t.Context(), topic)
	require.NoError(t, err)
	require.Greater(t, time.Until(all[0].Until), time.Duration(0), "the member's heartbeat extends its leases")
}

// An aggregator of an earlier release rewrites its rows with each renewal.
func TestAWindowThatHasWaitedForARenewalCommits(t *testing.T) {
	t.Parallel()
	r := newCached(t, containers.SharedPostgres(t))
	share := lease(t, r, 1)[0]
	renewal := connect(t, r.dsn)
	execute(t, renewal, "begin; update likectl_log set until = until + interval '1 s'")
	result := make(chan error, 1)
	go func() {
		_, err := r.CommitWindow(t.Context(), window(share, 2, like(1, 1)))
		result <- err
	}()
	awaitLocks(t, r, 1)
	execute(t, renewal, "commit")
	require.NoError(t, <-result)
	require.EqualValues(t, 2, lease(t, r, 1)[0].Next)
}

func TestOldestSnapshot(t *testing.T) {
	t.Parallel()
	r := newCached(t, containers.SharedPostgres(t))
	oldest := func() time.Duration {
		age, err := r.OldestSnapshot(t.Context())
		require.NoError(t, err)
		return age
	}
	backup := openSnapshot(t, r.dsn)
	opened := time.Now()
	for user := range int64(5) {
		require.NoError(t, commit(t.Context(), r, like(user+1, 1)))
	}
	require.GreaterOrEqual(t, inspect(t, r.dsn).SnapshotAge, int64(5))
	require.LessOrEqual(t, time.Since(opened), oldest())

	execute(t, backup, "commit")
	poll(t, "no snapshot is left", func() bool { return oldest() == 0 })
}

func TestOldestSnapshot_OnlyWhatKeepsRows(t *testing.T) {
	t.Parallel()
	r := newCached(t, containers.StartPostgres(t, "max_prepared_transactions=1", "autovacuum=off"))
	oldest := func(t *testing.T) time.Duration {
		execute(t, r.conn, "select txid_current()")
		age, err := r.OldestSnapshot(t.Context())
		require.NoError(t, err)
		return age
	}
	t.Run("a prepared transaction", func(t *testing.T) {
		execute(t, r.conn, "begin; select txid_current(); prepare transaction 'forgotten'")
		defer execute(t, r.conn, "rollback prepared 'forgotten'")
		require.Positive(t, oldest(t))
		require.Positive(t, inspect(t, r.dsn).Longest)
	})
	t.Run("a manual vacuum", func(t *testing.T) {
		conn := connect(t, r.dsn)
		execute(t, conn, "create table big as select generate_series(1, 200000); set vacuum_cost_delay = 100; set vacuum_cost_limit = 1")
		vacuum := conn.PgConn().Exec(t.Context(), "vacuum big")
		defer func() { _ = vacuum.Close() }()
		defer execute(t, r.conn, "select pg_cancel_backend(pid) from pg_stat_progress_vacuum")
		poll(t, "the vacuum runs", func() bool {
			n, err := r.Int(t.Context(), "select count(*) from pg_stat_progress_vacuum")
			return err == nil && n == 1
		})
		require.Zero(t, oldest(t))
		require.Zero(t, inspect(t, r.dsn).Longest)
	})
}
