package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"likectl/pkg/likes"
	"likectl/pkg/store/postgres/internal/connstring"
)

// pool wraps the driver's pool, to hide the methods that would bypass a session's settings.
type pool struct {
	driver *pgxpool.Pool
	borrow func(context.Context, *pgx.Conn) error // prepares a connection; nil if the pool is the store's own
	growth
}

// use runs f on a connection from the pool. It resets the pool if an external pooler, such as PgBouncer, has switched
// to another server.
func (p *pool) use(ctx context.Context, f func(session) error) (err error) {
	conn, err := p.acquire(ctx)
	if err != nil {
		return &unsentError{err}
	}
	defer func() { afterStatement(err, func() { p.release(conn) }) }()
	if p.borrow != nil {
		if err := p.borrow(ctx, conn.Conn()); err != nil {
			return &unsentError{err}
		}
	}
	err = f(sessionOf(conn.Conn()))
	switch pgErr, _ := rolledBack(err); {
	case serverChanged(err):
		p.driver.Reset()
	case errors.Is(err, errUnfit):
		_ = conn.Conn().Close(context.WithoutCancel(ctx))
	case pgErr != nil && pgErr.Code == "25006": // read_only_sql_transaction
		// The primary may have become a standby. Close the connection, so that the next one finds the new primary.
		_ = conn.Conn().Close(context.WithoutCancel(ctx))
	}
	return err
}

// useCurrent is like use, but retries once if the server behind a pooler has changed.
func (p *pool) useCurrent(ctx context.Context, f func(session) error) error {
	err := p.use(ctx, f)
	if serverChanged(err) {
		return p.use(ctx, f)
	}
	return err
}

// QueryRow returns a lazy row. The statement runs only when Scan is called.
func (p *pool) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	return lazyRow(func(dest ...any) error {
		return p.useCurrent(ctx, func(on session) error { return on.QueryRow(ctx, sql, args...).Scan(dest...) })
	})
}

// collect runs a statement, passes its rows to f, and commits. The statement must be safe to retry.
func (p *pool) collect(ctx context.Context, f func(pgx.Rows) error, sql string, args ...any) error {
	return p.useCurrent(ctx, func(on session) error {
		return on.scoped(ctx, func() error {
			rows, err := on.Conn.Query(ctx, sql, args...)
			if err != nil {
				return err
			}
			defer rows.Close()
			return f(rows)
		})
	})
}

// transact runs f in a transaction.
func (p *pool) transact(ctx context.Context, f func(pgx.Tx) error) error {
	return p.useCurrent(ctx, func(on session) error { return pgx.BeginFunc(ctx, on, f) })
}

// connectTo opens a connection outside any pool, for commands. It changes no session settings.
func connectTo(ctx context.Context, dsn string) (session, error) {
	c, err := connstring.Parse(dsn, pgx.ParseConfig)
	if err != nil {
		return session{}, fmt.Errorf("postgres: %w", err)
	}
	dial(c)
	requirePrimary(c)
	on, err := connect(ctx, c, takePath(c), "select 1")
	if err != nil {
		return session{}, likes.Errorf(likes.ErrUnavailable, "%s: %w", place(c), err)
	}
	return on, nil
}

// connect opens a single connection. Each of its transactions first runs the SQL in settings and sets the search path.
func connect(ctx context.Context, c *pgx.ConnConfig, path searchPath, settings string) (session, error) {
	conn, err := pgx.ConnectConfig(ctx, c)
	if err != nil {
		return session{}, explainParameter(rootCause(err))
	}
	return session{conn, &link{local: settings + path.column(true), path: path}}, nil
}
