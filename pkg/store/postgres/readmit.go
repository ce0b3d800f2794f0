package postgres

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// A failover or a restore can take the database back to a state that would have been refused at a start. Both look like
// a restart, so every new run of the server is checked before its first connection is used.

// Readmit checks a database through a passive connection of its own.
type Readmit func(context.Context, tables.Store, store.MigrationRegistry) error

// readmitTimeout limits the check, because the pool sets no deadline while it prepares a connection.
const readmitTimeout = 30 * time.Second

// readmit fails unless a new connection's server passes the startup checks and [Config.Readmit].
func (s *Store) readmit(ctx context.Context, on session) error {
	if s.recheck == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readmitTimeout)
	defer cancel()
	select {
	case s.checking <- struct{}{}:
		defer func() { <-s.checking }()
	case <-ctx.Done():
		return ctx.Err()
	}

	// The startup checks have covered the first run.
	if s.admitted != (serverRun{}) && s.admitted != on.server {
		if err := s.recheck(ctx, on.PgConn().Conn().RemoteAddr()); err != nil {
			s.logRefusal(ctx, err)
			return fmt.Errorf("refused after a restart or failover: %s", err.Error()) // without its kind, since requests are not at fault
		}
	}
	s.admitted = on.server
	s.refusal = ""
	return nil
}

// recheckWith opens the database once more, as at a start, and passes it to [Config.Readmit]. It dials only the given
// server, because another host of the DSN may be silent, or be the former primary.
func recheckWith(ctx context.Context, c Config, server net.Addr) error {
	admit := c.Readmit
	c.server = server
	c.Readmit = nil
	c.Late = false
	c.Passive = true
	again, err := Open(ctx, c)
	if err != nil {
		return err
	}
	return errors.Join(admit(ctx, again.Tables(), again), again.Close())
}

func dialOnly(server net.Addr, dial pgconn.DialFunc) pgconn.DialFunc {
	return func(ctx context.Context, _, _ string) (net.Conn, error) {
		return dial(ctx, server.Network(), server.String())
	}
}

// logRefusal logs a failed check once, if an operator must act. The health check reports outages. The caller holds s.checking.
func (s *Store) logRefusal(ctx context.Context, err error) {
	if errors.Is(err, likes.ErrUnavailable) || ctx.Err() != nil || err.Error() == s.refusal {
		return
	}
	s.refusal = err.Error()
	s.log.ErrorContext(ctx, "the database is there and cannot be used", "database", s.place, "error", err)
}
