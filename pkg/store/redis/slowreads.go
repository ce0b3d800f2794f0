package redis

import (
	"context"
	"errors"
	"fmt"
	"time"

	driver "github.com/redis/go-redis/v9"
)

func (s *Store) slowReadsKey() string { return s.cfg.Prefix + "slowreads" }

// NoteSlowReads records for some time that an instance's reads pile up.
func (s *Store) NoteSlowReads(ctx context.Context, ttl time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	if err := s.client.Set(ctx, s.slowReadsKey(), 1, ttl).Err(); err != nil {
		return fmt.Errorf("note slow reads in %s: %w", s, err)
	}
	return nil
}

// HasSlowReads reports whether a note of [Store.NoteSlowReads] still lasts.
func (s *Store) HasSlowReads(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	err := s.client.Get(ctx, s.slowReadsKey()).Err()
	if err != nil && !errors.Is(err, driver.Nil) {
		return false, fmt.Errorf("ask %s for slow reads: %w", s, err)
	}
	return err == nil, nil
}
