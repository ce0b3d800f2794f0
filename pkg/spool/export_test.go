package spool

import "context"

// Exec runs a statement on the spool's own connection, so that tests can corrupt entries.
func (s *Spool) Exec(ctx context.Context, statement string, args ...any) error {
	_, err := s.db.ExecContext(ctx, statement, args...)
	return err
}
