package fleet

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// SQL runs statements in Postgres, and returns their error. A failure to connect fails the test.
func SQL(tb testing.TB, dsn, statements string) error {
	tb.Helper()
	conn, err := pgx.Connect(tb.Context(), dsn)
	require.NoError(tb, err)
	defer func() { _ = conn.Close(tb.Context()) }()
	_, err = conn.Exec(tb.Context(), statements)
	return err
}

// Number returns the result of a query in Postgres.
func Number(tb testing.TB, dsn, query string, args ...any) int {
	tb.Helper()
	conn, err := pgx.Connect(tb.Context(), dsn)
	require.NoError(tb, err)
	defer func() { _ = conn.Close(tb.Context()) }()
	var n int
	require.NoError(tb, conn.QueryRow(tb.Context(), query, args...).Scan(&n))
	return n
}
