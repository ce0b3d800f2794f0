// Package source reads the result of a query from an external Postgres database, such as the likes table of a product
// that moves to likectl.
//
// The package changes nothing in that database. The query runs as a cursor in a read-only transaction, and all settings
// end with the transaction. It therefore also works on a replica and through a pooler.
package source

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"likectl/pkg/likes"
	"likectl/pkg/store/postgres/internal/connstring"
)

const (
	connectTimeout = 10 * time.Second
	closeTimeout   = 5 * time.Second

	// The idle timeout is off, because the transaction is idle while the caller applies the fetched rows. Setting
	// DateStyle to ISO changes only the output format. It keeps the order of day and month, on which date literals in
	// the query may depend.
	beginSQL = "begin read only; set local datestyle = 'ISO'; set local idle_in_transaction_session_timeout = 0; " +
		"set local cursor_tuple_fraction = 1"
	// lagSQL returns the age of the last commit that a replica has, in microseconds. It is null if there was none yet.
	lagSQL = "select case when pg_is_in_recovery() then (extract(epoch from now() - pg_last_xact_replay_timestamp()) * 1e6)::bigint else 0 end"

	declareSQL = "declare likectl_import no scroll cursor for "
	// Each fetch is a statement of its own, and so stays below a role's statement_timeout.
	fetchSQL = "fetch 10000 from likectl_import"
)

// Rows streams a query's result from one snapshot.
type Rows struct {
	ctx     context.Context
	conn    *pgconn.PgConn
	place   string
	lag     []byte // the result of lagSQL
	columns []string
	page    *pgconn.ResultReader
	empty   bool // no row has been read from the current page yet
}

// Open connects and starts the query; ctx also bounds the reading of its rows. An
// error never contains the password, and is ErrInvalid if the connection string or
// the query is at fault.
func Open(ctx context.Context, dsn, query string) (*Rows, error) {
	config, err := connstring.Parse(dsn, pgconn.ParseConfig)
	if err != nil {
		return nil, err
	}
	if config.RuntimeParams["application_name"] == "" {
		config.RuntimeParams["application_name"] = "likectl import"
	}
	if !strings.Contains(dsn, "connect_timeout") {
		config.ConnectTimeout = connectTimeout
	}
	r := &Rows{ctx: ctx, place: fmt.Sprintf("postgres %s/%s", net.JoinHostPort(config.Host, strconv.Itoa(int(config.Port))), config.Database)}
	if r.conn, err = pgconn.ConnectConfig(ctx, config); err != nil {
		return nil, fmt.Errorf("%s: %w", r.place, err)
	}
	if err := r.start(query); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", r.place, err), r.Close()) //nolint:contextcheck // Close must work even if ctx has ended
	}
	return r, nil
}

func (r *Rows) start(query string) error {
	if err := r.conn.Exec(r.ctx, beginSQL).Close(); err != nil {
		return err
	}
	lag := r.conn.ExecParams(r.ctx, lagSQL, nil, nil, nil, nil).Read()
	if lag.Err != nil {
		return lag.Err
	}
	r.lag = lag.Rows[0][0]

	// The extended protocol takes one statement only, so the query cannot end the transaction.
	if _, err := r.conn.ExecParams(r.ctx, declareSQL+query, nil, nil, nil, nil).Close(); err != nil {
		var refused *pgconn.PgError
		if errors.As(err, &refused) && refused.SeverityUnlocalized == "ERROR" {
			return likes.Errorf(likes.ErrInvalid, "the query, which must be one SELECT that changes nothing, was refused: %w", err)
		}
		return err
	}
	r.fetch()
	for _, f := range r.page.FieldDescriptions() {
		r.columns = append(r.columns, f.Name)
	}
	if len(r.columns) == 0 {
		_, err := r.page.Close()
		return err
	}
	return nil
}

func (r *Rows) fetch() {
	r.page, r.empty = r.conn.ExecParams(r.ctx, fetchSQL, nil, nil, nil, nil), true
}

// String names the database, without user and password.
func (r *Rows) String() string { return r.place }

// Lag returns how much older than the call to Open the rows may be, because they come from a replica.
func (r *Rows) Lag() (lag time.Duration, known bool) {
	micros, err := strconv.ParseInt(string(r.lag), 10, 64)
	return max(0, time.Duration(micros)*time.Microsecond), err == nil
}

// Columns returns the names of the result's columns.
func (r *Rows) Columns() []string { return r.columns }

// Next returns the next row as text, or io.EOF. A null is nil. The values are valid
// until the next call.
func (r *Rows) Next() ([][]byte, error) {
	for !r.page.NextRow() {
		if _, err := r.page.Close(); err != nil {
			// The error is not wrapped, because io.EOF from a broken connection must not be mistaken for the end of the rows.
			return nil, errors.New("fetch rows: " + err.Error())
		}
		if r.empty {
			return nil, io.EOF
		}
		r.fetch()
	}
	r.empty = false
	return r.page.Values(), nil
}

// Close ends the connection, which rolls the transaction back.
func (r *Rows) Close() error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx), closeTimeout)
	defer cancel()
	return r.conn.Close(ctx)
}
