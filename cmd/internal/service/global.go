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
func (t *Tier) openGlobal(ctx context.Context) (err error) {
	if t.global, err = OpenGlobal(ctx, t.Config); t.global != nil {
		t.opened.Push("global counter store", func(ctx context.Context) error { return backends.CloseWithin(ctx, t.global.Close) })
	}
	return err
}

// Publisher returns the publisher that updates the global counter store and the region's sketches, which estimate the
// number of likers of hot items.
func (t *Tier) Publisher() *tier5.Publisher {
	estimates := sketches.New(t.Stores.Cache.Client(), t.Config.RegionNames()).In(t.Stores.Cache)
	p := &tier5.Publisher{Own: t.Region(), Sketches: estimates, Global: t.global}
	p.AuditOnly = t.Config.Global.Writer == config.WriterFlink
	if t.Config.Global.Audit {
		p.Audit = t.Config.Global.AuditRetention
	}
	return p
}

// OpenPublished opens a region's databases, sketches and global counter store for reading.
func OpenPublished(ctx context.Context, cfg config.Config) (*Tier, error) {
	t := newTier(cfg, Options{})
	if err := t.openDatabases(ctx); err != nil {
		return t.OrClose(ctx, err)
	}
	if err := t.openCache(ctx); err != nil {
		return t.OrClose(ctx, err)
	}
	if err := t.openGlobal(ctx); err != nil {
		return t.OrClose(ctx, err)
	}
	return t.OrClose(ctx, t.openIDs(ctx))
}
