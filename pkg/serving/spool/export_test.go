package spool

import "context"

// Exec runs a statement on the spool's own connection, so that tests can corrupt entries.
func (s *Spool) Exec(ctx context.Context, statement string, args ...any) error {
	_, err := s.db.ExecContext(ctx, statement, args...)
	return err
}

// Bytes returns the size of all queued and rejected entries, including row overhead.
func (s *Spool) Bytes() int64 {
	s.state.mu.Lock()
	defer s.state.mu.Unlock()
	return s.state.bytes
}
