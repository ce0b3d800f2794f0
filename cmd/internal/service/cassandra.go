package service

import (
	"context"

	"likectl/cmd/internal/service/backends"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/store/cassandra"
)

func (t *Tier) openCassandra(ctx context.Context) error {
	c, err := t.Config.CassandraStore()
	if err != nil {
		return usageerr.Mark(err)
	}
	c.SchemaUp, c.Logger = backends.SchemaUp(t.Config), t.log
	edges, err := cassandra.Open(ctx, c)
	if err != nil {
		return usageerr.Mark(err)
	}
	t.opened.Push("cassandra", func(ctx context.Context) error { return backends.CloseWithin(ctx, edges.Close) })
	t.Stores.Registers, t.Stores.RegistersFound = edges, edges.Connected()
	t.Backend += ", " + edges.String()
	return nil
}
