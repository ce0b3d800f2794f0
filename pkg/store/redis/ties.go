package redis

import (
	"context"
	"errors"

	driver "github.com/redis/go-redis/v9"

	"likectl/pkg/base/cache/journal"
)

// Viewers' blocks and follows need no protection against a failover: their readers recognize an outdated entry.

func (s *Store) tiesKey(name string) string { return s.cfg.Prefix + "v:" + name }

// GetTies is the function Get of visibility.Sharing.
func (s *Store) GetTies(ctx context.Context, names []string) ([]string, error) {
	gets, values := make([]*driver.StringCmd, len(names)), make([]string, len(names))
	err := s.eachTies(ctx, names, func(p driver.Pipeliner, i int, key string) { gets[i] = p.Get(ctx, key) })
	if err != nil && !errors.Is(err, driver.Nil) {
		return nil, readErr("cluster", err)
	}
	for i, get := range gets {
		values[i] = get.Val()
	}
	return values, nil
}

// PutTies is the function Put of visibility.Sharing.
func (s *Store) PutTies(ctx context.Context, names, values []string) {
	// After a failure, the next reader asks the database.
	_ = s.eachTies(ctx, names, func(p driver.Pipeliner, i int, key string) { p.Set(ctx, key, values[i], journal.MaxAge) })
}

func (s *Store) eachTies(ctx context.Context, names []string, add func(p driver.Pipeliner, i int, key string)) error {
	if err := s.gate.refusal(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	p := s.client.Pipeline()
	for i, name := range names {
		add(p, i, s.tiesKey(name))
	}
	_, err := p.Exec(ctx)
	return err
}
