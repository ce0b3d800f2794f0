package setup

import (
	"context"
	"errors"
	"os"
	"time"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/service"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/cassandra"
)

// withKeyspace appends a migration to list for each Cassandra table that does not exist yet. If up is true, it also
// creates the tables. Otherwise the migrations are listed as pending. Tiers 1 to 3 do not use Cassandra, so for them
// list is returned unchanged.
func withKeyspace(ctx context.Context, cfg config.Config, list []store.Migration, up bool) ([]store.Migration, error) {
	if !cfg.Needs().Registers {
		return list, nil
	}
	c, err := cfg.CassandraStore()
	var found cassandra.Found
	var at time.Time
	switch {
	case err != nil:
	case up:
		found.Missing, err = cassandra.SchemaUp(ctx, c)
		at = time.Now().UTC()
	default:
		found, err = cassandra.Inspect(ctx, c)
	}
	if errors.Is(err, likes.ErrInvalid) {
		return list, cli.WithCode(cli.Usage, err)
	}
	for _, table := range found.Missing {
		list = append(list, store.Migration{Version: 1, Name: "cassandra: " + c.Keyspace + "." + table, AppliedAt: at})
	}
	if err == nil && up {
		err = globalUp(ctx, cfg)
	}
	if err != nil || up || len(found.Missing) > 0 {
		return list, err
	}
	fill, err := pendingFill(ctx, cfg)
	return append(list, fill...), err
}

// pendingFill lists the fill of Cassandra's table of likers by time, unless that is complete.
func pendingFill(ctx context.Context, cfg config.Config) ([]store.Migration, error) {
	c, err := cfg.CassandraStore()
	if err != nil {
		return nil, err
	}
	if filled, err := cassandra.FilledByTime(ctx, c); err != nil || filled {
		return nil, err
	}
	return []store.Migration{{Name: "index of likers by time"}}, nil
}

// fillByTime makes a pending fill. If that must wait, it stays in the list as pending, and is no error: the instances that it
// waits for can be upgraded only after this command.
func fillByTime(ctx context.Context, cfg config.Config) ([]store.Migration, error) {
	fill, err := pendingFill(ctx, cfg)
	if err != nil || len(fill) == 0 {
		return nil, err
	}
	filled, err := service.FillByTime(ctx, cfg, os.Stderr)
	if filled {
		fill[0].AppliedAt = time.Now().UTC()
	}
	return fill, err
}

// globalUp creates the tables of the global counter store, if there is one.
func globalUp(ctx context.Context, cfg config.Config) error {
	s, err := service.OpenGlobal(ctx, cfg)
	if s == nil {
		return err
	}
	return errors.Join(s.SchemaUp(ctx), s.Close())
}
