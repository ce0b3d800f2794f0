package postgres

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// Retry limits for rolled-back transactions and unsent statements.
const (
	maxAttempts = 10
	firstDelay  = 2 * time.Millisecond
	maxDelay    = 100 * time.Millisecond
)

// unsentError wraps a failure that happened before a commit was sent, such as a failure to acquire a connection.
type unsentError struct{ err error }

func (e *unsentError) Error() string { return "no connection: " + e.err.Error() }
func (e *unsentError) Unwrap() error { return e.err }

// rolledBack reports whether the server returned an error of severity ERROR, which always rolls the transaction back.
// Severity FATAL proves nothing, because the server may shut down after committing but before confirming the commit.
func rolledBack(err error) (*pgconn.PgError, bool) {
	var pgErr *pgconn.PgError
	if !errors.As(err, &pgErr) {
		return nil, false
	}
	severity := pgErr.SeverityUnlocalized
	if severity == "" {
		severity = pgErr.Severity
	}
	// A pooler that has lost its server reports SQLSTATE class 08 (connection exception), even if the transaction committed.
	return pgErr, severity == "ERROR" && !strings.HasPrefix(pgErr.Code, "08")
}

// unsent reports whether the statement was certainly never sent.
func unsent(err error) bool {
	var e *unsentError
	return errors.As(err, &e) || pgconn.SafeToRetry(err)
}

// retryable reports whether a retry may succeed and cannot apply anything twice.
func retryable(err error) bool {
	if pgErr, ok := rolledBack(err); ok {
		return pgErr.Code == "40001" || pgErr.Code == "40P01" || serverChanged(err) // serialization_failure, deadlock_detected
	}
	if errors.Is(err, errUnfit) {
		return true
	}
	if errors.Is(err, errLate) {
		return true // Store.late has refreshed the estimate of the server's clock
	}
	var e *unsentError
	return !errors.As(err, &e) && pgconn.SafeToRetry(err) // true if the connection had died while in the pool
}

// sessionEnded reports whether the server closed the session. After a restart, each pooled connection fails this way on its
// next use.
func sessionEnded(err error) bool {
	pgErr, answered := rolledBack(err)
	return pgErr != nil && !answered && !unsent(err)
}

// withRetries runs call until it succeeds. It gives up if retryable(err) is false, after maxAttempts attempts, or when the
// context ends. Delays are jittered so that conflicting transactions do not collide a second time.
func withRetries(ctx context.Context, retryable func(error) bool, call func() error) error {
	pause := retry.Pause{Base: firstDelay, Max: maxDelay}
	for attempt := 1; ; attempt++ {
		err := call()
		if err == nil || attempt == maxAttempts || !retryable(err) || ctx.Err() != nil {
			return err
		}
		if retry.Sleep(ctx, rand.N(pause.Next())) != nil { //nolint:gosec // jitter needs no secrecy
			return err
		}
	}
}

// rootCause reduces err to the cause that is worth reporting. For a failure to connect, that is the error of the last
// try at each address. The driver lists one with and one without TLS, which would hide a cause such as a wrong
// password. If the server reports that an item belongs to another database, the result is tables.ErrElsewhere.
func rootCause(err error) error {
	if pgErr, ok := rolledBack(err); ok && pgErr.Code == elsewhereCode {
		return tables.ErrElsewhere
	}
	var failed *pgconn.ConnectError
	var all interface {
		error
		Unwrap() []error
	}
	if !errors.As(err, &failed) || !errors.As(failed.Unwrap(), &all) {
		return err
	}
	tries := all.Unwrap()
	last := len(tries) - 1
	var earlier string
	for i, try := range tries[:last] {
		if addressOf(try) != addressOf(tries[i+1]) {
			earlier += try.Error() + "; "
		}
	}
	return fmt.Errorf("%s%w", earlier, tries[last])
}

// addressOf returns the address with which the driver begins the error of a try to connect.
func addressOf(try error) string {
	address, _, _ := strings.Cut(try.Error(), " ")
	return address
}

// isDataError reports whether the server rejected a statement's data: SQLSTATE class
// 22 (data exception) or 23 (constraint violation). The server is healthy, and
// a retry would fail too.
func isDataError(err error) bool {
	pgErr, ok := rolledBack(err)
	return ok && (strings.HasPrefix(pgErr.Code, "22") || strings.HasPrefix(pgErr.Code, "23"))
}

// writeErr classifies a failed write by whether it may have been applied.
func (s *Store) writeErr(what string, err error) error {
	cause := rootCause(err)
	if isDataError(err) {
		return store.Refusedf("%s in %s: refused for its data and rolled back, nothing was applied, and repeating will not help: %w", what, s.place, cause)
	}
	if _, ok := rolledBack(err); ok || errors.Is(err, errLate) {
		return likes.Errorf(likes.ErrUnavailable, "%s in %s: refused and rolled back, nothing was applied: %w", what, s.place, cause)
	}
	if unsent(err) {
		return likes.Errorf(likes.ErrUnavailable, "%s in %s: not sent, nothing was applied: %w", what, s.place, cause)
	}
	return likes.Errorf(likes.ErrUncertain,
		"%s in %s: the response was lost, all or nothing of it was applied, repeating is safe: %w", what, s.place, cause)
}

// explainParameter turns a failure to connect into an ErrInvalid, if a parameter of the connection string caused it.
func explainParameter(err error) error {
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return err
	}
	byPooler := strings.HasPrefix(pgErr.Message, "unsupported startup parameter")
	if pgErr.Code != "42704" && !byPooler { // undefined_object
		return err
	}
	return likes.Errorf(likes.ErrInvalid, "%w; remove that parameter from the connection string; for TLS, use sslmode", err)
}
