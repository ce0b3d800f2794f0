// Package backends connects to the servers that a configuration names, also those of other regions, and checks that
// they belong to this store.
package backends

import (
	"context"
	"fmt"
	"log/slog"

	"likectl/migrate/planner"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/store/kafka"
	"likectl/tiers"
)

// Opener opens the backends of one tier.
type Opener struct {
	Config config.Config
	// Serve is set for a server, and unset for a command.
	Serve bool
	Log   *slog.Logger
	// Opened receives everything that must be closed, even after a failure.
	Opened *lifecycle.Stack
}

// Topic opens a topic, whose brokers may be down.
func (o *Opener) Topic(ctx context.Context, c kafka.Config) (tiers.Log, error) {
	log, err := kafka.OpenLate(ctx, c, o.Log)
	if err != nil {
		return nil, usageerr.Mark(err) // retrying cannot fix the configuration
	}
	o.Opened.Push("log "+c.Topic, log.Close)
	return log, nil
}

// CloseWithin waits for a store to close, but gives up when the context ends. There is no need to wait for
// a hung server, since every acknowledged write is committed.
func CloseWithin(ctx context.Context, closeStore func() error) error {
	closed := make(chan error, 1)
	go func() { closed <- closeStore() }()
	select {
	case err := <-closed:
		return err
	case <-ctx.Done():
		return fmt.Errorf("connections not closed in time: %w", ctx.Err())
	}
}

// SchemaUp returns the command that makes the schema for a configuration.
func SchemaUp(cfg config.Config) string { return planner.Command("likectl schema up", cfg) }

// Describe adds the names of the log and the cache to that of the databases.
func Describe(cfg config.Config, s *tiers.Stores, databases string) string {
	needs := cfg.Needs()
	text := databases
	switch {
	case needs.Log:
		text = fmt.Sprintf("%v, %s, %v", s.Log, databases, s.Cache)
		if cfg.Embedded {
			text += " (kafka and redis are in-process substitutes, not for production)"
		}
		if cfg.Embedded && needs.Registers {
			text += "; SQLite stands in for Cassandra"
		}
	case needs.Cache:
		text += " behind " + s.Cache.String()
		if len(cfg.Redis.Addrs) == 0 {
			text += " (an in-process substitute, not for production)"
		}
	}
	return text
}
