package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"likectl/cmd/cli"
	"likectl/pkg/clock"
	"likectl/pkg/config"
	"likectl/pkg/datadir"
	"likectl/pkg/ladder"
	"likectl/pkg/likes"
	"likectl/pkg/spool"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/redis/limits"
	"likectl/pkg/store/redis/standin"
	"likectl/pkg/telemetry"
	"likectl/pkg/writepath"
	"likectl/tiers"
	"likectl/tiers/tier2"
)

// startTier2 opens what tier 2 has besides its database, and the tier over both. A
// cache that is away is no reason not to serve.
func (t *Tier) startTier2(ctx context.Context, cfg config.Config, db edges, clk *clock.Clock, writes writepath.Config, hooks tier2.Hooks) error {
	cells, err := t.openCache(ctx, cfg)
	if err != nil {
		return err
	}
	waiting, err := t.openSpool(ctx, cfg)
	if err != nil {
		return err
	}
	full := saying(waiting.Full, "the spool is full (spool.max_entries, spool.max_bytes): further likes are refused with 503, "+
		"those that were accepted are applied when it is back")
	primary, done, err := t.guardDatabase(db, ladder.BackendConfig{
		Name: string(t.engine),
		Means: "likes are kept on this machine and answered 202 accepted, applied when it is back; reads give the last known values, marked stale, " +
			"and 503 for what nobody knows; without a replica both for visibility.stale, " + cfg.Visibility.Stale.String(),
		Instead: func() string { return cmp.Or(full(), t.withoutSight()) },
		// One that hangs is missed before the commits under way give up, so that the likes that
		// wait behind them go to the spool while their callers are still there.
		Probe: func(ctx context.Context) error { _, err := db.Now(ctx); return err },
	})
	if err != nil {
		return err
	}
	proven(ctx, primary)
	policy := ladder.RedisPolicy()
	policy.Timeout, policy.ProbeTimeout = cfg.Redis.Timeout, cfg.Redis.Timeout
	cache, err := t.guard(ladder.BackendConfig{
		Name: "redis", Role: ladder.Cache, Policy: policy, Probe: cells.Ping,
		Means:   "counts and memberships are read from the database, exact and slower; nothing is lost",
		Instead: saying(func() bool { return !primary.Up() }, "without the database too, only what this process or a replica last knew is read; nothing is lost"),
	})
	if err != nil {
		return err
	}
	replica, err := t.openReplica(ctx, cfg)
	if err != nil {
		return err
	}
	deps := tier2.Deps{Primary: told{db, done}, Cells: cells, Clock: clk, Spool: waiting, PrimaryGuard: primary, CacheGuard: cache}
	if replica != nil {
		deps.Replica, deps.ReplicaAsOf = standby{replica, t.StandbyGuarded}, t.followReplica(ctx, replica, primary)
	}
	service, err := tier2.Start(deps, //nolint:contextcheck // its flushes outlive the callers; Close ends them
		tiers.Tier2(), tier2.Config{Writes: writes, NearCounters: cfg.Near.Entries, NearBytes: int64(cfg.Near.MaxBytes), NearFresh: cfg.Near.Fresh}, hooks)
	if err != nil {
		return err
	}
	t.opened.Push("write path", service.Close)
	t.Service, t.Queued, t.Spool, t.Guarded = service, service.Queued, waiting, primary.Do
	t.redis, t.Cache = cells, service
	if t.Backend += " behind " + cells.String(); len(cfg.Redis.Addrs) == 0 {
		t.Backend += ", which is a stand-in inside this process: for trying tier 2 out"
	}
	return nil
}

// saying returns a function that gives a text while something is so, and else none.
func saying(so func() bool, text string) func() string {
	return func() string {
		if so() {
			return text
		}
		return ""
	}
}

// openReplica opens the standby that reads go to while the primary is away, nil if
// there is none. One that is away or behind now is read from when it no longer is.
func (t *Tier) openReplica(ctx context.Context, cfg config.Config) (*postgres.Replica, error) {
	if cfg.Postgres.ReplicaDSN == "" {
		return nil, nil //nolint:nilnil // there is none, which is no error
	}
	replica, err := postgres.OpenReplica(ctx, postgres.Config{
		DSN: cfg.Postgres.ReplicaDSN.Reveal(), MaxConns: cfg.Postgres.MaxConns, StatementTimeout: cfg.Postgres.StatementTimeout,
		AllowUnsafe: cfg.Postgres.AllowUnsafe, SchemaUp: schemaUp(cfg), Logger: t.log, Late: true,
	})
	if err != nil {
		return nil, fmt.Errorf("postgres.replica_dsn: %w", err)
	}
	t.opened.Push("replica", func(ctx context.Context) error { return within(ctx, replica.Close) })
	guard, err := t.guard(ladder.BackendConfig{
		Name: "replica", Role: ladder.Replica, Policy: ladder.CounterDBPolicy(),
		Means: "nothing as long as the primary is there; without both, reads give what this process and redis last knew",
		Probe: func(ctx context.Context) error {
			lag, err := replica.Lag(ctx)
			if err == nil {
				t.behind.Store(int64(lag.Behind))
			}
			return err
		},
	})
	if err != nil {
		return nil, err
	}
	t.Standby, t.StandbyGuarded, t.replica = replica, guard.Do, guard
	return replica, nil
}

// standby is a replica behind its circuit breaker: one that hangs costs nobody time.
type standby struct {
	replica *postgres.Replica
	do      func(context.Context, func(context.Context) error) error
}

var _ tier2.Replica = standby{}

func (s standby) Counts(ctx context.Context, c likes.Counter, items []likes.Item, out []store.CountRow) error {
	return s.do(ctx, func(ctx context.Context) error { return s.replica.Counts(ctx, c, items, out) })
}

func (s standby) Registers(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error {
	return s.do(ctx, func(ctx context.Context) error { return s.replica.Registers(ctx, c, user, items, out) })
}

func (s standby) Likers(ctx context.Context, c likes.Counter, item likes.Item, after likes.UserID, limit int) (page []likes.Member, err error) {
	err = s.do(ctx, func(ctx context.Context) error {
		page, err = s.replica.Likers(ctx, c, item, after, limit)
		return err
	})
	return page, err
}

func (s standby) LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) (page []likes.Member, err error) {
	err = s.do(ctx, func(ctx context.Context) error {
		page, err = s.replica.LikedBy(ctx, c, user, after, limit)
		return err
	})
	return page, err
}

// guard adds a backend that the tier can do without for a while.
func (t *Tier) guard(c ladder.BackendConfig) (*ladder.Backend, error) {
	b, err := ladder.NewBackend(c)
	if err == nil {
		t.Backends = append(t.Backends, b)
	}
	return b, err
}

// proven tells the guard of a backend that it has answered already, when it was opened.
// Of one that never has, the first probe that is late opens the breaker; while everything
// starts at once, that of a busy machine is, and the first likes would be spooled for it.
func proven(ctx context.Context, b *ladder.Backend) {
	_ = b.Do(ctx, func(context.Context) error { return nil }) // which does not fail
}

func (t *Tier) openCache(ctx context.Context, cfg config.Config) (*redis.Store, error) {
	c := cfg.Redis
	if len(c.Addrs) == 0 { // embedded: the command line has asked for it
		server, err := standin.Start(ctx)
		if err != nil {
			return nil, err
		}
		t.opened.Push("redis stand-in", func(context.Context) error { server.Close(); return nil })
		c.Addrs = []string{server.Addr()}
	}
	cells, err := redis.Open(ctx, redis.Config{
		Addrs: c.Addrs, Username: c.Username, Password: c.Password.Reveal(), TLS: c.TLS, MaxConns: c.MaxConns,
		Timeout: c.Timeout, CounterTTL: c.CounterTTL, RecentTTL: c.RecentTTL, Logger: t.log,
	})
	if err != nil {
		return nil, fmt.Errorf("%w; check redis.addrs, redis.username and redis.password (LIKECTL_REDIS_PASSWORD): `%s`", err, command("likectl doctor", cfg))
	}
	t.opened.Push("redis", func(context.Context) error { return cells.Close() })
	return cells, nil
}

func (t *Tier) openSpool(ctx context.Context, cfg config.Config) (*spool.Spool, error) {
	s, err := spool.Open(ctx, spool.PathIn(cfg.Data), spool.Config{
		MaxEntries: cfg.Spool.MaxEntries, MaxBytes: int64(cfg.Spool.MaxBytes), Log: t.log,
	})
	if locked := (*datadir.LockedError)(nil); errors.As(err, &locked) {
		return nil, cli.Usagef("the spool in the data folder %s is another instance's: %w; from tier 2 on each instance needs a data folder "+
			"of its own, with a copy of the secret: --data DIR", cfg.Data, err)
	}
	if err != nil {
		return nil, fmt.Errorf("open the spool: %w", err)
	}
	t.opened.Push("spool", s.Close)
	t.waiting = s
	return s, nil
}

// ShareLimits makes all instances count calls together, in Redis. The secret must be
// loaded: users and addresses are known there by its hash only.
func (t *Tier) ShareLimits(cfg config.Config) error {
	if t.redis == nil || !cfg.Limits.Enabled || !cfg.Limits.Shared {
		return nil
	}
	c := limits.Default(t.Secret)
	c.Timeout = cfg.Redis.Timeout
	shared, err := limits.Start(t.redis.Client(), c)
	if err != nil {
		return err
	}
	t.opened.Push("limits", shared.Close)
	t.Limits = shared
	return nil
}

// cacheHooks tell the metrics what only tiers with a cache and a spool do.
func cacheHooks(m *telemetry.Metrics) tier2.Hooks {
	return tier2.Hooks{
		Read: func(kind string, from tier2.Reads) { countReads(m, kind, from) },
		Told: m.CacheTold, Drained: m.CacheDrained, Spooled: m.Spooled, Replayed: m.Replayed,
	}
}

// countReads counts where the answers of a call came from.
func countReads(m *telemetry.Metrics, kind string, from tier2.Reads) {
	m.CacheRead(kind, "near", from.Near)
	m.CacheRead(kind, "hit", from.Hit)
	m.CacheRead(kind, "miss", from.Miss)
	m.CacheRead(kind, "stale", from.Stale)
	m.CacheRead(kind, "failed", from.Failed)
}
