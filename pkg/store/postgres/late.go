package postgres

import (
	"context"
	"errors"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// IsOutage reports whether [Open] failed because the server is down, and not because it refused the login or lacks the database.
func IsOutage(err error) bool {
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		if strings.HasPrefix(refusal.Code, "28") || refusal.Code == "3D000" || refusal.Code == "42501" {
			return false
		}
	}
	return errors.Is(err, likes.ErrUnavailable)
}

// Name returns the [Store.String] of the configured database without connecting, or "" if c is invalid.
func (c Config) Name() string {
	p, err := poolConfig(c)
	if err != nil {
		return ""
	}
	return place(p.ConnConfig)
}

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
	s.logRefusal(ctx, err)
	return &unsentError{err}
}

// hash returns the hash of a user under the database's key. It returns zero if the key has not been loaded yet.
func (s *Store) hash(user likes.UserID) store.UserHash {
	if key := s.key.Load(); key != nil {
		return key.Hash(user)
	}
	return store.UserHash{}
}
