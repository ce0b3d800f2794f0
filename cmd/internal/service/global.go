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
func (r *Regions) openGlobal(ctx context.Context) (err error) {
	if r.global, err = OpenGlobal(ctx, *r.config); r.global != nil {
		r.opened.Push("global counter store", func(ctx context.Context) error { return backends.CloseWithin(ctx, r.global.Close) })
	}
	return err
}

// Publisher returns the publisher that updates the global counter store and the region's sketches, which estimate the
// number of likers of hot items.
func (r *Regions) Publisher() *tier5.Publisher {
	estimates := sketches.New(r.stores.Cache.Client(), r.config.RegionNames()).In(r.stores.Cache)
	p := &tier5.Publisher{Own: r.own(), Sketches: estimates, Global: r.global}
	p.AuditOnly = r.config.Global.Writer == config.WriterFlink
	if r.config.Global.Audit {
		p.Audit = r.config.Global.AuditRetention
	}
	return p
}
