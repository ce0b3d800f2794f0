package schema

import (
	"context"
	"errors"
	"time"

	"likectl/cmd/cli"
	"likectl/migrate/installation"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/cassandra"
)

// withKeyspace appends an entry to list for each missing Cassandra table, from tier 4 on. If up is true, it
// creates the tables. Otherwise the entries are marked as pending.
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
	return list, err
}

// globalUp creates the tables of the global counter store, if there is one.
func globalUp(ctx context.Context, cfg config.Config) error {
	s, err := installation.OpenGlobal(ctx, cfg)
	if s == nil {
		return err
	}
	return errors.Join(s.SchemaUp(ctx), s.Close())
}
