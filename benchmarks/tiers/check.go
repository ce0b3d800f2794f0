package main

import (
	"context"
	"errors"
)

// endRound verifies the writes made since the last check. It also vacuums Postgres, so that autovacuum does not
// run during the next measurement.
func (s *system) endRound(ctx context.Context) (err error) {
	if !s.unchecked {
		return nil
	}
	if s.api != nil {
		err = s.check(ctx)
	}
	for _, pg := range s.pg {
		err = errors.Join(err, pg.Do(ctx, s.name, "vacuum analyze"))
	}
	s.unchecked = err != nil
	return err
}

// check verifies that the counts match what was acknowledged.
func (s *system) check(ctx context.Context) error {
	if err := s.drain(ctx); err != nil {
		return err
	}
	return s.audit(ctx)
}
