package erasure

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"likectl/cmd/internal/service/backends"
	"likectl/migrate"
	"likectl/pkg/changes"
	"likectl/pkg/config"
	"likectl/pkg/jobs/derived"
	"likectl/pkg/likes"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers/tier5"
)

// InDatabases returns the copies in a region's databases.
func (d *Copies) InDatabases(s *tier5.Stores) *derived.Region {
	r := new(derived.Region)
	feed := d.NewFeed()
	r.Databases = tables.Map(s.Databases, func(db sqlstore.Database) derived.Database { return db })
	feed.Databases = tables.Map(r.Databases, func(db derived.Database) changes.Database { return db })
	stored, _ := d.feeds.LoadOrStore(s.Region, feed)
	r.Feed, _ = stored.(*changes.Feed)
	if d.Side.Needs().Registers {
		r.Topic = s.Topic
	}
	if regions := d.Stores.Regions; regions != nil && regions.View().Home == s.Region {
		r.Followed = s.CatalogTables()
		for _, name := range regions.View().Regions {
			if name != s.Region {
				r.Followers = append(r.Followers, tier5.FollowerName(name))
			}
		}
	}
	return r
}

// inOwnRegion returns the copies in the tier's own region.
func (d *Copies) inOwnRegion(ctx context.Context) (*derived.Region, error) {
	needs := d.Config.Needs()
	r := d.InDatabases(d.Region())
	r.Registers = d.Stores.Registers
	r.Flush = d.Backlogs.Flush
	r.HasPeers = needs.Regions
	r.FeedRuns = d.FeedRuns()
	if standby := d.Striped(); standby != nil && !needs.Registers && d.Migration().BothOpen() {
		r.Topic = standby.Config.Kafka.Topic
		r.Registers = standby.Stores.Registers
		r.Flush = standby.Backlogs.Flush
	}
	if m := d.Migration(); m.BothOpen() && m.Exclusive() {
		r.Followers = append(r.Followers, derived.MigrationFollower)
	}
	served, err := d.servedNeeds(ctx)
	if err != nil {
		return nil, err
	}
	d.addCache(r, served)
	if r.Cache != nil && served.Log && !served.Registers { // from tier 4 on, the erasure itself waits for the log
		r.AwaitLog = d.awaitKnownLog
	}
	return r, nil
}

// addCache gives r the Redis that may have the service's keys, if there is one.
func (d *Copies) addCache(r *derived.Region, served config.Needs) {
	prefixes := d.cachePrefixes()
	mayHaveKeys := d.Config.Needs().Cache || len(prefixes) > 1
	switch {
	case d.Stores.Cache != nil:
		r.Cache = d.Stores.Cache
		r.Prefixes = prefixes
	case len(d.Redis.Config.Addrs) > 0 && mayHaveKeys:
		r.Cache = d.Redis
		r.Prefixes = prefixes
	case !d.Side.Embedded && !d.Serve && served.Cache:
		r.Cache = derived.OutOfReach{}
		r.SweepRemote = func(context.Context, likes.UserID) error {
			d.Log.Warn("Redis was not searched, because this configuration does not name it; give the service's configuration with -c")
			return nil
		}
	}
}

func (d *Copies) awaitKnownLog(ctx context.Context) error {
	configured := d.Config.Needs().Log && len(d.Config.Kafka.Addrs) > 0
	if d.Stores.Log != nil || d.Side.Embedded || configured {
		return d.Backlogs.AwaitLog(ctx)
	}
	return errLogUnknown
}

var errLogUnknown = errors.New("the user's last likes may still wait in the log, which this configuration does not name; " +
	"give the service's configuration with -c, or a running server with --admin URL")

// servedNeeds returns the backends of the service's servers. A command's configuration may name only the database.
func (d *Copies) servedNeeds(ctx context.Context) (config.Needs, error) {
	switch {
	case d.Side.Embedded || d.Serve:
		return d.Config.Needs(), nil
	case d.Migrated:
		return d.Side.Needs(), nil
	}
	p, err := d.Profile(ctx)
	return config.NeedsOf(cmp.Or(p.Tier, d.Config.Tier)), err
}

// InPeer returns the copies in another region.
func (d *Copies) InPeer(ctx context.Context, p *tier5.Peer) (*derived.Region, error) {
	there, err := p.Open(ctx)
	if err != nil {
		return nil, err
	}
	if embedded := d.Embedded(p.Name); embedded != nil {
		return embedded.inOwnRegion(ctx)
	}
	r := d.InDatabases(there)
	r.Cache = derived.OutOfReach{}
	r.SweepRemote = func(ctx context.Context, user likes.UserID) error { return d.sweepPeer(ctx, there, user) }
	return r, nil
}

// sweepPeer deletes a user's keys in the Redis of another region.
func (d *Copies) sweepPeer(ctx context.Context, there *tier5.Stores, user likes.UserID) error {
	cfg, err := d.Backlogs.Peers.ConfigOf(there.Region)
	if err != nil {
		return err
	}
	var record migrate.Record
	if registry, ok := there.Databases[0].(migrate.Registry); ok {
		if record, err = migrate.Load(ctx, registry); err != nil {
			return err
		}
	}
	c := cfg.Redis.Store()
	c.Logger = d.Log
	prefixes := addCachePrefixes([]string{c.Prefix}, c.Prefix, &record)
	err = backends.WithRedis(ctx, c, func(cache *redis.Store) error { return derived.Sweep(ctx, cache, prefixes, user) })
	if err != nil {
		return fmt.Errorf("its Redis was not searched; verify from a machine that reaches the Redis of every region: %w", err)
	}
	return nil
}
