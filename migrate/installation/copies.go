package installation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"likectl/migrate/internal/copies"
	"likectl/pkg/changes"
	"likectl/pkg/config"
	"likectl/pkg/erase"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/tables"
	"likectl/tiers/tier5"
)

// derivedCopies gives a tier access to the copies that package copies declares.
type derivedCopies struct {
	// feeds maps a region's name to its feed, which remembers the leases that it has seen.
	feeds sync.Map
	// prepared holds the users with unfinished erasures for whom [copies.Region.BeforeErase] has succeeded.
	prepared sync.Map

	config redis.Config
	mu     sync.Mutex
	cache  *redis.Store // opened on first use, for a tier that runs without it
}

// watchCopies makes the tier's erasures cover the derived copies.
func (t *Tier) watchCopies() {
	d := &t.derived
	if d.config = t.Config.Redis.Store(); len(d.config.Addrs) == 0 && t.local.redis != "" {
		d.config.Addrs = []string{t.local.redis}
	}
	d.config.Logger = t.log
	t.opened.Push("redis for erasures", func(context.Context) error {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.cache == nil {
			return nil
		}
		return d.cache.Close()
	})
	t.Erasures, t.LocalErasures = preparedErasures{t.Erasures, t}, preparedErasures{t.LocalErasures, t}
}

func (d *derivedCopies) openCache(ctx context.Context) (_ *redis.Store, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cache == nil {
		d.cache, err = redis.Open(ctx, d.config)
	}
	return d.cache, err
}

// Evict implements [copies.Cache].
func (d *derivedCopies) Evict(ctx context.Context, prefixes []string, keys []store.CellKey) error {
	cache, err := d.openCache(ctx)
	if err != nil {
		return err
	}
	return cache.Evict(ctx, prefixes, keys)
}

// SweepUser implements [copies.Cache].
func (d *derivedCopies) SweepUser(ctx context.Context, prefixes []string, user likes.UserID) error {
	cache, err := d.openCache(ctx)
	if err != nil {
		return err
	}
	return cache.SweepUser(ctx, prefixes, user)
}

// preparedErasures calls [copies.Region.BeforeErase] before this process takes its first step in an erasure.
type preparedErasures struct {
	erase.Store
	t *Tier
}

// StepErase implements [erase.Store].
func (e preparedErasures) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	if _, done := e.t.derived.prepared.Load(user); !done {
		own, err := e.t.ownCopies(ctx)
		if err == nil {
			err = own.BeforeErase(ctx, user)
		}
		if err != nil {
			return store.Erasure{}, err
		}
		e.t.derived.prepared.Store(user, true)
	}
	at, err := e.Store.StepErase(ctx, user, limit)
	if !at.Finished.IsZero() {
		e.t.derived.prepared.Delete(user)
	}
	return at, err
}

// cachePrefixes returns the prefix of the tier's keys in Redis, and then those of earlier tiers whose keys may not have expired.
func (t *Tier) cachePrefixes() []string {
	r, c := t.Migration(), t.derived.config
	prefixes := []string{c.Prefix + t.Side.CachePrefix()}
	if !r.Active() && min(time.Since(r.Started), time.Since(r.Ended)) > max(c.CounterTTL, c.RecentTTL)*5/4 {
		return prefixes
	}
	return addCachePrefixes(prefixes, c.Prefix, r)
}

// copiesIn returns the copies in a region's databases.
func (t *Tier) copiesIn(s *tier5.Stores) *copies.Region {
	r, feed := new(copies.Region), t.NewFeed()
	r.Databases = tables.Map(s.Databases, func(db tier5.Database) copies.Database { return sqlstore.Of(db) })
	feed.Databases = tables.Map(r.Databases, func(db copies.Database) changes.Database { return db })
	stored, _ := t.derived.feeds.LoadOrStore(s.Region, feed)
	r.Feed, _ = stored.(*changes.Feed)
	if t.Side.Needs().Registers {
		r.Topic = s.Topic
	}
	if regions := t.Stores.Regions; regions != nil && regions.View().Home == s.Region {
		r.Followed = s.CatalogTables()
		for _, name := range regions.View().Regions {
			if name != s.Region {
				r.Followers = append(r.Followers, tier5.FollowerName(name))
			}
		}
	}
	return r
}

// ownCopies returns the copies in the tier's own region.
func (t *Tier) ownCopies(ctx context.Context) (*copies.Region, error) {
	r, needs := t.copiesIn(t.Region()), t.Config.Needs()
	r.Registers, r.Flush, r.HasPeers, r.FeedRuns = t.Stores.Registers, t.Flush, needs.Regions, t.local.feeds.Load() > 0
	if standby := t.local.striped.Load(); standby != nil && !needs.Registers && t.Migration().BothOpen() {
		r.Topic, r.Registers, r.Flush = standby.Config.Kafka.Topic, standby.Stores.Registers, standby.Flush
	}
	if m := t.Migration(); m.BothOpen() && m.Exclusive() {
		r.Followers = append(r.Followers, copies.MigrationFollower)
	}
	served, err := t.servedNeeds(ctx)
	if err != nil {
		return nil, err
	}
	switch prefixes := t.cachePrefixes(); {
	case t.Stores.Cache != nil:
		r.Cache, r.Prefixes = t.Stores.Cache, prefixes
	case len(t.derived.config.Addrs) > 0 && (needs.Cache || len(prefixes) > 1):
		r.Cache, r.Prefixes = &t.derived, prefixes
	case !t.onSQLite() && !t.options.Serve && served.Cache:
		r.Cache = copies.OutOfReach{}
		r.SweepRemote = func(context.Context, likes.UserID) error {
			t.log.Warn("Redis was not searched, because this configuration does not name it; give the service's configuration with -c")
			return nil
		}
	}
	switch {
	case r.Cache == nil || !served.Log || served.Registers: // from tier 4 on, the erasure itself waits for the log
	case t.Stores.Log != nil || t.onSQLite() || needs.Log && len(t.Config.Kafka.Addrs) > 0:
		r.AwaitLog = t.backlogs.AwaitLog
	default:
		r.AwaitLog = func(context.Context) error { return errLogUnknown }
	}
	return r, nil
}

var errLogUnknown = errors.New("the user's last likes may still wait in the log, which this configuration does not name; " +
	"give the service's configuration with -c, or a running server with --admin URL")

// servedNeeds returns the backends of the service's servers. A command's configuration may name only the database.
func (t *Tier) servedNeeds(ctx context.Context) (config.Needs, error) {
	switch {
	case t.onSQLite() || t.options.Serve:
		return t.Config.Needs(), nil
	case t.Record.Exists():
		return t.Side.Needs(), nil
	}
	p, err := t.Profile(ctx)
	return config.NeedsOf(cmp.Or(p.Tier, t.Config.Tier)), err
}

// inAllRegions calls f concurrently with the copies of each region.
func (t *Tier) inAllRegions(ctx context.Context, f func(*copies.Region) error) error {
	call := func(r *copies.Region, err error) error {
		if err != nil {
			return err
		}
		return f(r)
	}
	peers := t.Stores.Regions.Peers()
	errs := make([]error, len(peers))
	var all sync.WaitGroup
	for i, p := range peers {
		all.Go(func() {
			if err := call(t.peerCopies(ctx, p)); err != nil {
				errs[i] = fmt.Errorf("region %s: %w", p.Name, err)
			}
		})
	}
	err := call(t.ownCopies(ctx))
	all.Wait()
	return errors.Join(errors.Join(errs...), err)
}

func (t *Tier) peerCopies(ctx context.Context, p *tier5.Peer) (*copies.Region, error) {
	there, err := p.Open(ctx)
	if err != nil {
		return nil, err
	}
	if embedded := t.embeddedTier(p.Name); embedded != nil {
		return embedded.ownCopies(ctx)
	}
	r := t.copiesIn(there)
	r.Cache = copies.OutOfReach{}
	r.SweepRemote = func(ctx context.Context, user likes.UserID) error { return t.sweepPeer(ctx, there, user) }
	return r, nil
}

// allCopies is the copies of all regions. It implements [erase.Copies] and [collect.Copies].
type allCopies struct{ t *Tier }

func (a allCopies) Erase(ctx context.Context, user likes.UserID) error {
	return a.t.inAllRegions(ctx, func(r *copies.Region) error { return r.Erase(ctx, user) })
}

func (a allCopies) Search(ctx context.Context, user likes.UserID) error {
	return a.t.inAllRegions(ctx, func(r *copies.Region) error { return r.Search(ctx, user) })
}

func (a allCopies) WalkItems(ctx context.Context, visit func(likes.ItemID)) error {
	var one sync.Mutex
	return a.t.inAllRegions(ctx, func(r *copies.Region) error {
		one.Lock()
		defer one.Unlock()
		return r.WalkItems(ctx, visit)
	})
}

func (a allCopies) Collect(ctx context.Context, counts []store.Key) error {
	return a.t.inAllRegions(ctx, func(r *copies.Region) error { return r.Collect(ctx, counts) })
}
