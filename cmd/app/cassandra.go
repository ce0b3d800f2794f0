package app

import (
	"context"

	"likectl/pkg/config"
	"likectl/pkg/store/cassandra"
)

func (t *Tier) openCassandra(ctx context.Context, cfg config.Config) error {
	c, err := cfg.CassandraStore()
	if err != nil {
		return asUsage(err)
	}
	c.SchemaUp, c.Logger = schemaUp(cfg), t.log
	edges, err := cassandra.Open(ctx, c)
	if err != nil {
		return asUsage(err)
	}
	t.opened.Push("cassandra", func(ctx context.Context) error { return within(ctx, edges.Close) })
	t.stores.Registers, t.stores.RegistersFound = edges, edges.Connected()
	t.Backend += ", " + edges.String()
	return nil
}
