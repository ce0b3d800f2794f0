package postgres

import (
	"context"
	"errors"
	"fmt"
)

// One address may lead to several standbys, and behind a pooler so may one connection. Each read therefore asks for its
// server's standing, in the same transaction and round trip.

const checkStatement, checkSQL = "likectl_standing", "select " + standingRestSQL

// errUnfit makes the pool close the connection, so that the next attempt may reach another server.
var errUnfit = errors.New("the read has reached a server that may not answer")

// Require makes later reads fail unless check accepts the standing of their own server. That standing has no timeline.
func (r *Replica) Require(check func(Standing) error) { r.s.required.Store(&check) }

// runChecked is like [session.run], but delivers no row from a server that fails [Replica.Require].
func (s *Store) runChecked(ctx context.Context, on session, statement string, p *params, row func([][]byte)) error {
	check := s.required.Load()
	if check == nil {
		return on.run(ctx, statement, p, row)
	}
	pipe := on.pipeline()
	pipe.add(checkStatement, new(params))
	pipe.add(statement, p)
	refusal := errors.New("likectl_meta is empty")
	err := pipe.run(ctx, func(n int, v [][]byte) {
		if n == 0 {
			refusal = (*check)(standingOf(v))
		} else if refusal == nil {
			row(v)
		}
	})
	if err == nil && refusal != nil {
		return fmt.Errorf("%w: %w", errUnfit, refusal)
	}
	return err
}

// standingOf decodes the row of checkSQL.
func standingOf(v [][]byte) Standing {
	return Standing{
		Place: Place{Bytes: bigint(v[0])}, Database: string(v[1]), Epoch: bigint(v[2]), Erased: bigint(v[3]),
		Started: bigint(v[4]), InRecovery: boolean(v[5]),
	}
}
