package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"likectl/pkg/likes"
)

// A store can borrow the connections of an application's pool. It then works as it does behind a pooler, and leaves no
// setting in a session.

// OpenOn is like [Open], but uses the caller's pool, which Close leaves open. Of c it reads only StatementTimeout,
// AllowUnsafe, Writer, SchemaUp and Logger.
func OpenOn(ctx context.Context, driver *pgxpool.Pool, schema string, c Config) (*Store, error) {
	config := driver.Config()
	if mode := config.ConnConfig.DefaultQueryExecMode; mode == pgx.QueryExecModeExec || mode == pgx.QueryExecModeSimpleProtocol {
		return nil, likes.Errorf(likes.ErrInvalid, "the pool's query mode is %q, in which the driver does not learn the types of parameters; "+
			"behind a pooler, use default_query_exec_mode=cache_describe", mode)
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Store{
		place: place(config.ConnConfig), hosts: hosts(config.ConnConfig), timeout: c.clientTimeout(),
		reading: make(chan struct{}, max(config.MaxConns/2, 1)), server: serverClock{started: time.Now()},
		writer: c.Writer, log: c.Logger,
	}
	s.spares = sparesAmong(cap(s.reading))
	s.strain.few = make(chan struct{}, fewReads)
	s.params.New = func() any { return new(params) }
	s.pool = pool{driver: driver, borrow: s.borrower()}
	err := withBorrowed(ctx, driver, schema, func(on session) error {
		s.path = on.path
		return s.inspectOn(ctx, c, on)
	})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", s.place, err)
	}
	return s, nil
}

// SchemaUpOn is like [SchemaUp], but uses the caller's pool.
func SchemaUpOn(ctx context.Context, driver *pgxpool.Pool, schema string) error {
	_, err := applyPending(ctx, 1, func(f func(session) error) error { return withBorrowed(ctx, driver, schema, f) })
	return err
}

// withBorrowed runs f on a session whose transactions set only the search path.
func withBorrowed(ctx context.Context, driver *pgxpool.Pool, schema string, f func(session) error) error {
	if schema == "" {
		return likes.Errorf(likes.ErrInvalid, "the schema's name is empty, want one such as likectl or public")
	}
	conn, err := driver.Acquire(ctx)
	if err != nil {
		return likes.Errorf(likes.ErrUnavailable, "%w", err)
	}
	defer conn.Release()
	path := searchPath(pgx.Identifier{schema}.Sanitize())
	return f(session{conn.Conn(), &link{local: "select 1" + path.column(true), path: path}})
}

// borrower returns the function that does for a borrowed connection what the hooks of the store's own pool do.
func (s *Store) borrower() func(context.Context, *pgx.Conn) error {
	own := linkKey + rand.Text() // several stores may share a pool
	return func(ctx context.Context, conn *pgx.Conn) error {
		data := conn.PgConn().CustomData()
		if l, ok := data[own].(*link); ok && s.hasNewestEpoch(ctx, session{conn, l}) {
			data[linkKey] = l
			return nil
		}
		switch err := s.validateConn(ctx, conn.PgConn()); {
		case errors.Is(err, errStandby), errors.Is(err, errOldHistory), errors.Is(err, errEpochRaised), errors.Is(err, errReadOnly):
			return errors.Join(err, conn.Close(ctx)) // the next connection may find the primary
		case err != nil:
			return err
		}
		data[own] = data[linkKey]
		return s.syncClock(ctx, conn)
	}
}
