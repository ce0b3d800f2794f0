package app

import (
	"context"
	"errors"

	"likectl/pkg/config"
	"likectl/pkg/global"
	"likectl/pkg/store/cassandra"
	"likectl/pkg/store/postgres/globalcounts"
	"likectl/pkg/store/redis/sketches"
	"likectl/tiers/tier5"
)

// OpenGlobal returns the configured global counter store, without connecting to it; nil if there is none.
func OpenGlobal(ctx context.Context, cfg config.Config) (global.Store, error) {
	switch g := cfg.Global; {
	case g.DSN != "":
		s, err := globalcounts.Open(ctx, g.DSN.Reveal())
		if err != nil {
			return nil, asUsage(err)
		}
		return s, nil
	case g.Keyspace != "":
		c, err := cfg.CassandraStore()
		if err != nil {
			return nil, asUsage(err)
		}
		datacenters := make([]string, len(cfg.Regions))
		for i, r := range cfg.Regions {
			datacenters[i] = r.Datacenter
		}
		c.Keyspace = g.Keyspace
		return cassandra.OpenGlobal(c, datacenters), nil
	default:
		return nil, nil //nolint:nilnil // there is none, which is no error
	}
}

// openGlobal opens the global counter store until the tier closes.
func (t *Tier) openGlobal(ctx context.Context, cfg config.Config) (err error) {
	if t.global, err = OpenGlobal(ctx, cfg); t.global != nil {
		t.opened.Push("global counter store", func(ctx context.Context) error { return within(ctx, t.global.Close) })
	}
	return err
}

// publisher returns the stores that are derived from a region's counts.
func (t *Tier) publisher(cfg config.Config) *tier5.Publisher {
	p := &tier5.Publisher{Own: t.stores.Region(cfg), Sketches: sketches.New(t.stores.Cache.Client(), cfg.RegionNames()), Global: t.global}
	p.AuditOnly = cfg.Global.Writer == config.WriterFlink
	if cfg.Global.Audit {
		p.Audit = cfg.Global.AuditRetention
	}
	return p
}

// OpenPublished opens a region's databases, sketches and global counter store for reading.
func OpenPublished(ctx context.Context, cfg config.Config) (*tier5.Publisher, func(context.Context) error, error) {
	r, err := OpenRegion(ctx, cfg, false)
	if err != nil {
		return nil, nil, err
	}
	if err := errors.Join(r.t.openCache(ctx, cfg), r.t.openGlobal(ctx, cfg)); err != nil {
		return nil, nil, errors.Join(err, r.Close(context.WithoutCancel(ctx)))
	}
	return r.t.publisher(cfg), r.Close, nil
}
