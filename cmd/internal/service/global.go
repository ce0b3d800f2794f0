package service

import (
	"context"

	"likectl/cmd/internal/service/backends"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/store"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/postgres/globalcounts"
	"likectl/pkg/store/redis/sketches"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// OpenGlobal returns the configured global counter store, without connecting to it; nil if there is none.
func OpenGlobal(ctx context.Context, cfg config.Config) (store.GlobalCounts, error) {
	switch g := cfg.Global; {
	case g.DSN != "":
		s, err := globalcounts.Open(ctx, g.DSN.Reveal())
		if err != nil {
			return nil, usageerr.Mark(err)
		}
		return s, nil
	case g.Keyspace != "":
		c, err := cfg.CassandraStore()
		if err != nil {
			return nil, usageerr.Mark(err)
		}
		c.Keyspace = g.Keyspace
		return cassandra.OpenGlobal(c, tables.Map(cfg.Regions, func(r config.Region) string { return r.Datacenter })), nil
	default:
		return nil, nil //nolint:nilnil // the global store is optional
	}
}

// openGlobal opens the global counter store, which stays open until the tier closes.
func (a *Assembly) openGlobal(ctx context.Context) (err error) {
	if a.global, err = OpenGlobal(ctx, a.Config); a.global != nil {
		a.opened.Push("global counter store", func(ctx context.Context) error { return backends.CloseWithin(ctx, a.global.Close) })
	}
	return err
}

// Publisher returns the publisher that updates the global counter store and the region's sketches, which estimate the
// number of likers of hot items.
func (a *Assembly) Publisher() *tier5.Publisher {
	estimates := sketches.New(a.Stores.Cache.Client(), a.Config.RegionNames()).In(a.Stores.Cache)
	p := &tier5.Publisher{Own: a.Region(), Sketches: estimates, Global: a.global}
	p.AuditOnly = a.Config.Global.Writer == config.WriterFlink
	if a.Config.Global.Audit {
		p.Audit = a.Config.Global.AuditRetention
	}
	return p
}

// OpenPublished opens a region's databases, sketches and global counter store for reading.
func OpenPublished(ctx context.Context, cfg config.Config) (*Assembly, error) {
	a := newAssembly(cfg, Options{})
	if err := a.openDatabases(ctx); err != nil {
		return a.OrClose(ctx, err)
	}
	if err := a.openCache(ctx); err != nil {
		return a.OrClose(ctx, err)
	}
	if err := a.openGlobal(ctx); err != nil {
		return a.OrClose(ctx, err)
	}
	return a.OrClose(ctx, a.openIDs(ctx))
}
