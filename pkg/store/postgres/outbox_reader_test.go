package postgres_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
	containers "likectl/testcontainers"
)

func TestOutboxPollsSkipDeletedRowsButNoLateCommit(t *testing.T) {
	ctx, dsn := t.Context(), containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
	s, err := postgres.Open(ctx, postgres.Config{DSN: dsn, MaxConns: 4, Writers: 1, StatementTimeout: time.Minute})
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	session := func() func(string) {
		conn, err := pgx.Connect(ctx, dsn)
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close(context.Background()) })
		return func(sql string) {
			_, err := conn.Exec(ctx, sql)
			require.NoError(t, err)
		}
	}
	slow, exec, read := session(), session(), s.FollowOutbox()
	poll := func() (ids []int64) {
		for range 3 { // the bound follows within three polls
			rows, err := read(ctx, 10)
			require.NoError(t, err)
			ids = tables.Map(rows, func(r outbox.Row) int64 { return r.ID })
		}
		return ids
	}
	slow("begin; insert into change_outbox (data) values ('')")
	exec("insert into change_outbox (data) select '' from generate_series(2, 2000); delete from change_outbox where id < 2000")
	require.Equal(t, []int64{2000}, poll())
	slow("commit")
	require.Equal(t, []int64{1, 2000}, poll())
	exec("delete from change_outbox where id = 1")
	require.Equal(t, []int64{2000}, poll())

	exec("insert into change_outbox values (-5, ''), (1999, '')") // no writer could get the second id
	require.Equal(t, []int64{-5, 2000}, poll(), "the poll starts behind the deleted rows")
	exec("alter table change_outbox rename to dumped; create table change_outbox as table dumped")
	require.Equal(t, []int64{-5, 1999, 2000}, poll(), "a restore voids the bound")
}
