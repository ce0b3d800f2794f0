package service

import (
	"context"

	"likectl/cmd/internal/service/backends"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/store/cassandra"
)

func (a *Assembly) openCassandra(ctx context.Context) error {
	c, err := a.Config.CassandraStore()
	if err != nil {
		return usageerr.Mark(err)
	}
	c.SchemaUp, c.Logger = backends.SchemaUp(a.Config), a.log
	edges, err := cassandra.Open(ctx, c)
	if err != nil {
		return usageerr.Mark(err)
	}
	a.opened.Push("cassandra", func(ctx context.Context) error { return backends.CloseWithin(ctx, edges.Close) })
	a.Stores.Registers, a.Stores.RegistersFound = edges, edges.Connected()
	a.Backend += ", " + edges.String()
	return nil
}
