package postgres

import (
	"context"
	"fmt"
	"time"

	"likectl/pkg/likes"
)

// WAL reads how much a server has written to its write-ahead log, for measurements. It is not safe for concurrent use.
type WAL struct {
	conn session
}

// walTimeout is the timeout for connecting, and for each call of Read.
const walTimeout = 5 * time.Second

// OpenWAL opens a connection for reading WAL statistics.
func OpenWAL(ctx context.Context, dsn string) (*WAL, error) {
	ctx, cancel := context.WithTimeout(ctx, walTimeout)
	defer cancel()
	conn, err := connectTo(ctx, dsn)
	if err != nil {
		return nil, likes.Errorf(likes.ErrUnavailable, "read the server's log: %w", err)
	}
	return &WAL{conn: conn}, nil
}

// walSQL reads the WAL insert position, which includes unflushed data, and the
// server-wide flush count. The count is -1 unless pg_stat_wal has it (Postgres
// 14 to 17).
const walSQL = `
select pg_wal_lsn_diff(pg_current_wal_insert_lsn(), '0/0')::bigint, coalesce((to_jsonb(w) ->> 'wal_sync')::bigint, -1)
from pg_stat_wal w`

// Read returns the total bytes that the server has written to its WAL, and the number of flushes since its
// statistics were reset. flushes is -1 if unknown.
func (w *WAL) Read(ctx context.Context) (bytes, flushes int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, walTimeout)
	defer cancel()
	if err := w.conn.QueryRow(ctx, walSQL).Scan(&bytes, &flushes); err != nil {
		return 0, 0, fmt.Errorf("read the server's log: %w", err)
	}
	return bytes, flushes, nil
}

// Close closes the connection.
func (w *WAL) Close(ctx context.Context) error { return w.conn.Close(ctx) }
