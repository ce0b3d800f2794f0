package tiers

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"slices"
	"time"

	"likectl/pkg/base/batch"
	"likectl/pkg/base/breaker"
	"likectl/pkg/base/clock"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
	"likectl/pkg/serving/writepath"
	"likectl/pkg/store"
	"likectl/tiers/internal/instanceid"
	"likectl/tiers/tier3"
)

// From tier 3 on an operation is acknowledged when the log has it.

// appending returns the batch limits for log appends. It allows one request at a time to each broker, with four
// times the configured batch size, because Kafka's cost depends mostly on the number of requests. With these limits a
// like costs Kafka 35 µs, compared with 57 µs with four concurrent requests.
func appending(b config.Batch) batch.Config {
	const brokers, batches = 16, 4
	b.Lanes = brokers
	b.MaxBatch *= batches
	b.MaxQueue *= batches
	return batching(b)
}

// reading returns the batch limits for the database reads before an append. Each batch is one statement with
// a largely fixed cost, so batches are fewer and larger. They leave half of the read connections to the feeds.
func (t *Tier) reading() batch.Config {
	b := t.cfg.Write
	connections := t.cfg.Postgres.MaxConns - t.cfg.Writers()
	b.Lanes = max(min((b.Lanes+1)/2, t.laneLimit()/2, connections/2), 1)
	b.MaxBatch *= 2
	b.MaxQueue *= 2
	return batching(b)
}

// startTier3 starts the components for the configured roles. It succeeds even if all backends are down.
func (t *Tier) startTier3(ctx context.Context, hooks Hooks) error {
	b, done, err := t.logBackends(ctx)
	if err != nil {
		return err
	}
	if t.cfg.Has(config.RoleAggregator) {
		if err := t.startAggregator(ctx, b, probed(hooks.Aggregator, done), hooks.Forgot); err != nil {
			return err
		}
	}
	return t.startInstance(ctx, b, Tier3(), hooks.ofInstance())
}

// logBackends starts the clock and adds circuit breakers to the stores. It also returns one callback per database, which
// reports a transaction's outcome to that database's health check.
func (t *Tier) logBackends(ctx context.Context) (b tier3.Backends, done []func(error), err error) {
	clk := t.startLogClock(ctx)
	b = t.unguarded(clk)
	done, err = t.guardDatabases(&b)
	if err != nil {
		return b, nil, err
	}
	b.CacheBreaker, err = t.guardCache("counts and memberships are read from the databases, a little later than the log; nothing is lost", nil)
	if err != nil {
		return b, nil, err
	}
	b.LogBreaker, err = t.guardLog(ctx, b.Brokers)
	return b, done, err
}

// startLogClock starts the clock that orders operations. No like is accepted until it is synchronized and has an instance id.
func (t *Tier) startLogClock(ctx context.Context) *clock.Clock {
	s := t.stores
	reference := &admittedClock{Edges: s.All, admit: s.Admit}
	clk := t.followClock(ctx, clock.NewUnheld(), reference, closeClockEvery)
	err := errNotAnswered
	if s.Answered() {
		err = clk.Measure(ctx, reference.Now)
	}
	if err != nil {
		t.log.Warn("reference clock not read; likes are refused until it is", "error", err)
	}
	if t.cfg.Has(config.RoleAPI) {
		instanceid.Hold(ctx, &t.opened, t.instanceIDs(), clk, s.Answered(), t.log)
		t.Held = clk.Held
	}
	return clk
}

// guardLog adds a circuit breaker for Kafka. Given its brokers, it opens only if all of them fail.
func (t *Tier) guardLog(ctx context.Context, brokers store.Brokers) (*breaker.Backend, error) {
	s := t.stores
	policy := breaker.KafkaPolicy()
	policy.Timeout = t.cfg.Kafka.Timeout
	c := breaker.BackendConfig{
		Name: "kafka", Role: breaker.Log, Policy: policy, Probe: s.Log.Ping,
		Means: "likes are spooled on this machine and answered 202 accepted, and go to the log when it is back; counts stop advancing",
		Instead: messageIf(func() bool { return s.Spool != nil && s.Spool.Full() },
			"the spool or its disk is full: further likes are refused with 503; those that were accepted go to the log when it is back"),
		NodeMeans: "likes of these partitions are spooled on this machine and answered 202 accepted, until they have a leader that answers; the others go on",
	}
	if brokers != nil {
		c.Probe = brokers.ProbeNodes
		c.NodesDown = brokers.NodesDown
	}
	guard, err := t.guard(c)
	if err == nil && s.Log.Found() {
		markHealthy(ctx, guard)
	}
	return guard, err
}

// unguarded returns the backends for package tier3, without circuit breakers.
func (t *Tier) unguarded(clk *clock.Clock) tier3.Backends {
	s := t.stores
	b := tier3.Backends{
		Slots:      s.Slots,
		Follow:     s.Follow,
		Topic:      t.cfg.Kafka.Topic,
		Stripes:    t.cfg.Layout().Stripes,
		Log:        s.Log,
		Cache:      roleCache{s.Cache, &t.role},
		Recents:    s.Cache.Recents(),
		Heartbeats: s.Cache,
		SetCache:   roleSets{s.Cache, &t.role},
		Clock:      clk,
		Standby:    func() bool { return t.role.is(Standby) },
		OtherLog:   s.OtherLog,
		Migrating:  func() bool { return !t.role.is(Alone) },
		SetSlot:    s.Cache.SetSlot,
	}

	b.Brokers, _ = s.Log.(store.Brokers)
	if ttl := t.cfg.Redis.AppliedTTL; ttl > 0 {
		b.Stored = func(ctx context.Context, writes []store.Write) {
			if t.role.is(Alone) { // during a migration, the other tier may not have the edges yet
				s.Cache.ShortenRecents(ctx, writes, ttl)
			}
		}
	}

	for n, db := range s.Databases {
		cluster := tier3.Database{Store: db, Sets: db}
		cluster.Width = t.newWriteWidth(n, tier3.LaneTime)
		cluster.ReadWidth = t.newWidth(n, t.cfg.Write.Lanes, writepath.LaneTime)
		if shared := s.shared(n); shared != nil {
			cluster.OutdateCache = shared.OutdateCache
		}
		if s.Follow != nil {
			cluster.Slots = s.shared(n)
		}
		b.Databases = append(b.Databases, cluster)
	}
	return b
}

// guardDatabases adds a circuit breaker to each database. It returns one callback per database, which reports a
// transaction's outcome to that database's health check.
func (t *Tier) guardDatabases(b *tier3.Backends) ([]func(error), error) {
	s := t.stores
	done := make([]func(error), len(s.Databases))
	guards := make([]breaker.Breaker, len(s.Databases))
	for i, db := range s.Databases {
		c := breaker.BackendConfig{
			Name: string(s.Engine), Part: true,
			Means: "likes of its items are in the log and answered 202 accepted, counted when it is back; reads of them come from its replica or the last known values, marked stale",
		}
		if i == 0 { // the first database also supplies instance ids and visibility data
			c.Probe = t.late.do
			c.Instead = func() string { return cmp.Or(t.withoutID(), t.visibilityOutage()) }
		}
		if len(s.Databases) > 1 {
			c.Name = fmt.Sprintf("%s-%d", s.Engine, i)
		}

		guard, report, err := t.guardDatabase(db, c)
		if err != nil {
			return nil, err
		}
		done[i] = report
		guards[i] = guard
		b.Databases[i].Breaker = guard

		replica, err := t.addDatabase(guard)
		if err != nil {
			return nil, err
		}
		if replica != nil {
			b.Databases[i].Replica = replica
		}
	}

	t.Guarded = guards[0].Do
	if several := s.several(); several != nil {
		t.Guarded = several.Guard(guards)
	}
	return done, nil
}

// withoutID returns the status message for an outage of the first database that has left this instance without an id. It
// returns "" if the instance has an id or needs none.
func (t *Tier) withoutID() string {
	if t.Held == nil || t.Held() > 0 {
		return ""
	}
	return "this instance takes no likes and answers 503, since it has no id until this database gives it one; instances that have theirs go on"
}

// startAggregator starts an aggregator that runs until the tier closes.
func (t *Tier) startAggregator(ctx context.Context, b tier3.Backends, hooks tier3.AggregatorHooks, forgot func(int, time.Duration, error)) error {
	a, err := t.newAggregator(ctx, b, hooks)
	if err != nil {
		return err
	}
	t.opened.Push("aggregator", a.Close)
	t.Behind = a.Behind
	// At tiers 1 and 2, package writepath deletes the expired view and share events.
	t.opened.Go(ctx, "memory of events", func(ctx context.Context) {
		writepath.Forget(ctx, t.stores.All, b.Clock, t.cfg.Events.Retention, forgot)
	})
	return nil
}

// newAggregator starts an aggregator that the caller must close.
func (t *Tier) newAggregator(ctx context.Context, b tier3.Backends, hooks tier3.AggregatorHooks) (*tier3.Aggregator, error) {
	cfg := t.cfg
	b.Databases = slices.Clone(b.Databases)
	for i := range b.Databases {
		b.Databases[i].Store = roleDatabase{b.Databases[i].Store, &t.role}
	}
	countedBefore, err := t.countedBefore(ctx)
	if err != nil {
		return nil, err
	}
	hooks = t.withLogging(t.withJobLogs(ctx, hooks))
	return tier3.StartAggregator(b, t.stores.Dead, tier3.AggregatorConfig{ //nolint:contextcheck // the aggregator runs until Close
		Member:        t.member,
		LeaseTTL:      cfg.Aggregate.Life,
		Lanes:         t.laneLimit(),
		MaxEvents:     cfg.Aggregate.MaxEvents,
		Remembered:    cfg.Events.Retention,
		CountedBefore: countedBefore,
	}, hooks)
}

func newMemberName() string {
	host, _ := os.Hostname() // the host name is only for display
	return fmt.Sprintf("%s-%d-%s", host, os.Getpid(), rand.Text()[:6])
}

// startInstance starts the service of this process.
func (t *Tier) startInstance(ctx context.Context, b tier3.Backends, contract likes.Contract, hooks tier3.Hooks) error {
	cfg := t.cfg
	types, err := cfg.ItemTypes()
	if err != nil {
		return err
	}
	own := tier3.Own{TypeName: types.Name, Region: uint8(cfg.RegionNumber()), RegionName: cfg.Region} //nolint:gosec // a region's number is at most 7
	if waiting := t.stores.Spool; waiting != nil {
		own.Spool = roleSpool{waiting, &t.role}
		t.Spool = waiting
	}
	service, err := tier3.Start(b, own, contract, tier3.Config{ //nolint:contextcheck // batches outlive ctx; Close stops them
		Read:          t.reading(),
		Append:        appending(cfg.Write),
		LocalCounters: t.localCounters(),
		LocalBytes:    int64(cfg.Near.MaxBytes),
		LocalFresh:    cfg.Near.Fresh,
		LocalItems:    cfg.Near.Items(),
	}, hooks)
	if err != nil {
		return err
	}
	t.opened.Push("instance", service.Close)
	t.opened.Go(ctx, "slow reads", t.shareSlowReads)

	t.Service = service
	t.Cache = service
	t.Queued = service.Queued
	t.Applied = service.Applied
	return nil
}

// merges returns the store that erases and merges users at a tier with a log.
func (t *Tier) merges() *tier3.Merges {
	return &tier3.Merges{
		Users:    t.Users,
		Request:  t.cfg.HTTP.RequestTimeout,
		Ends:     t.stores.Ends,
		Left:     t.left,
		Upstream: t.stores.Upstream,
		Spooled: func(ctx context.Context) (int64, error) {
			status, err := spool.StatusIn(ctx, t.cfg.Data)
			return int64(status.Entries), err
		},
	}
}

// left returns how many records below the given offsets are not applied.
func (t *Tier) left(ctx context.Context, ends []store.LogBounds) (int64, error) {
	ledgers := t.stores.Ledgers(t.cfg.Kafka.Topic) // t.Ledgers may be outdated, because slots can move
	ledgers.Stripes = t.cfg.Layout().Stripes
	return ledgers.Left(ctx, ends)
}
