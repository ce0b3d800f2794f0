package postgres_test

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
)

func TestARoleFromBeforeTheOutboxRecordsIntoPartitions(t *testing.T) {
	owner := containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	conn := connect(t, owner)
	const grant = "grant select, insert, update, delete on "
	execute(t, conn, "drop role if exists writer; create role writer login password 'likectl';"+grant+"all tables in schema public to writer")
	execute(t, conn, "drop table change_outbox, change_pages, change_held, change_jobs, top_buckets, top_lists")
	migration, err := os.ReadFile("migrations/00018_changes.sql")
	require.NoError(t, err)
	execute(t, conn, "drop function likectl_record;"+string(migration))

	s := open(t, strings.Replace(owner, "postgres:likectl", "writer:likectl", 1))
	require.ErrorIs(t, s.Record(t.Context(), true, false), likes.ErrInvalid)
	require.NoError(t, open(t, owner).Record(t.Context(), true, false))
	require.NoError(t, s.Record(t.Context(), true, false))
	_, err = postgres.SchemaUpPartitioned(t.Context(), owner, 2)
	require.NoError(t, err)
	execute(t, conn, grant+"edges to writer")

	for range 2 {
		require.NoError(t, commit(t.Context(), s, like(1, 7)))
	}
	rows, err := s.ReadRows(t.Context(), outbox.All(tables.Outbox), 10)
	require.NoError(t, err)
	require.Equal(t, []bool{true, false}, tables.Map(rows, func(r outbox.Row) bool { _, entries := outbox.Decode(r.Data); return entries[0].Flipped() }))
}

func TestARoleFromBeforeTheHistoryMayWriteIt(t *testing.T) {
	conn := connect(t, containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp))
	migration, err := os.ReadFile("migrations/00024_lists.sql")
	require.NoError(t, err)
	execute(t, conn, "drop table item_topics, top_days, top_sums; grant select, delete on top_buckets to pg_monitor;"+string(migration))
	execute(t, conn, "set role pg_monitor; table item_topics; delete from top_days; delete from top_sums")
}

// Likes wait while the triggers change, so that transaction must not grow with the feed.
func TestALargeFeedIsRemovedWithoutVisitingItsRows(t *testing.T) {
	t.Parallel()
	r := newRaw(t, containers.SharedPostgres(t))
	r.run(t, "create table visited (id bigint)",
		"create function visit() returns trigger language plpgsql as 'begin insert into visited values (old.id); return null; end'",
		"create trigger visit after delete on change_pages for each row execute function visit()")
	for _, on := range []bool{true, false} {
		r.run(t, "insert into change_pages select n, repeat('x', 1000)::bytea from generate_series(1, 2000) n",
			"insert into top_lists values (1, 'x')")
		require.NoError(t, r.Record(t.Context(), on, false))
		require.True(t, r.holds(t, "not exists (table change_pages union all table top_lists)"))
		require.True(t, r.holds(t, "not exists (table visited)"))
	}
}

func TestTheFeedStartsBesideADumpOfLargeEmptyTables(t *testing.T) {
	t.Parallel()
	r := newRaw(t, containers.SharedPostgres(t))
	r.run(t, "alter table change_pages set (autovacuum_enabled = false)",
		"insert into change_pages select n, repeat('x', 1000)::bytea from generate_series(1, 2000) n", "delete from change_pages")
	holdLock(t, r.dsn, "change_pages in access share mode")

	require.NoError(t, r.Record(t.Context(), true, false))
}

// holdLock locks a table until the test ends.
func holdLock(t *testing.T, dsn, tableAndMode string) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, conn.Close(context.WithoutCancel(t.Context()))) })
	_, err = conn.Exec(t.Context(), "begin; lock table "+tableAndMode)
	require.NoError(t, err)
}
