package postgres

import (
	"context"
	"errors"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// ready returns nil once the startup checks have passed. With [Config.Late], the first caller runs the checks while
// other callers wait. Call ready before encoding parameters, because the checks load the key for hashing users.
func (s *Store) ready(ctx context.Context) error {
	if s.key.Load() != nil {
		return nil
	}
	select {
	case s.checking <- struct{}{}:
		defer func() { <-s.checking }()
	case <-ctx.Done():
		return &unsentError{ctx.Err()}
	}
	if s.key.Load() != nil {
		return nil
	}
	err := s.runChecks(ctx)
	if err == nil {
		return nil
	}
	// The health check reports outages. Log only problems that an operator must
	// fix.
	if text := err.Error(); !errors.Is(err, likes.ErrUnavailable) && text != s.refusal {
		s.refusal = text
		s.log.ErrorContext(ctx, "the database is there and cannot be used", "database", s.place, "error", err)
	}
	return &unsentError{err}
}

// hash returns the hash of a user under the database's key. It returns zero if the key has not been loaded yet.
func (s *Store) hash(user likes.UserID) store.UserHash {
	if key := s.key.Load(); key != nil {
		return key.Hash(user)
	}
	return store.UserHash{}
}
