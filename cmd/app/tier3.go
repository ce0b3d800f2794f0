package app

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"likectl/cmd/cli"
	"likectl/pkg/batch"
	"likectl/pkg/clock"
	"likectl/pkg/config"
	"likectl/pkg/fromlog"
	"likectl/pkg/ladder"
	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/shard"
	"likectl/pkg/slots"
	"likectl/pkg/store"
	"likectl/pkg/store/clusters"
	"likectl/pkg/store/kafka"
	kafkastandin "likectl/pkg/store/kafka/standin"
	"likectl/pkg/store/postgres"
	"likectl/pkg/telemetry"
	"likectl/pkg/writepath"
	"likectl/tiers"
	"likectl/tiers/tier2"
	"likectl/tiers/tier3"
)

// allHooks let measurements of every tier out.
type allHooks struct {
	tier2.Hooks
	tier3      tier3.Hooks
	aggregator tier3.AggregatorHooks
}

// database is what a tier is opened over, and what every other command works on.
type database interface {
	edges
	clusters.DB
}

// ledger is what tier 3 asks of a database, and who compares it with the log.
type ledger interface {
	tier3.Database
	fromlog.Database
	store.WriteProber
	store.Instances
}

// openClusters opens the databases of the configuration, as one store.
func (t *Tier) openClusters(ctx context.Context, cfg config.Config, serve bool) (database, error) {
	home, err := cfg.Postgres.Slots()
	if err != nil {
		return nil, err
	}
	var all []clusters.DB
	for i, dsn := range cfg.Postgres.DSNs() {
		db, err := t.openOne(ctx, cfg, dsn, serve)
		if err != nil {
			return nil, fmt.Errorf("database %d: %w", i, err)
		}
		if i == 0 {
			t.shared = db
		}
		t.databases, all = append(t.databases, db), append(all, db)
	}
	t.slots = home
	if cfg.Tier < 3 {
		if err := alone(ctx, t.shared); err != nil {
			return nil, err
		}
	}
	if cfg.Tier > 2 {
		if err := t.followSlots(ctx, cfg, serve); err != nil {
			return nil, err
		}
	}
	switch {
	case len(all) == 1:
		return t.shared, nil
	case t.follow != nil:
		return clusters.Following(t.follow, all)
	default:
		return clusters.New(home, all)
	}
}

// alone refuses one of several databases that is taken for the only one: an erasure would
// be of a part of the likes, and say that it is of all.
func alone(ctx context.Context, db *postgres.Store) error {
	m, _, err := db.SlotMap(ctx)
	if err != nil {
		return err
	}
	if n := m.Home.Clusters(); m.Version > 0 && n > 1 {
		return cli.Usagef("%v is one of %d databases of tier 3: give the service's configuration with -c; nothing was changed", db, n)
	}
	return nil
}

// followSlots follows the map of slots that the databases have. Who serves gives one to
// those that have none: the first of all is that of the configuration. One that is away is
// asked later, and asked nothing else before.
func (t *Tier) followSlots(ctx context.Context, cfg config.Config, serve bool) error {
	all := make([]store.SlotMaps, len(t.databases))
	for i, db := range t.databases {
		all[i] = db.(store.SlotMaps) //nolint:forcetypeassert // Postgres is one
	}
	follow := slots.New(all, store.SlotMap{Home: t.slots})
	var err error
	if serve {
		err = follow.Begin(ctx)
	} else {
		_, err = follow.LookAll(ctx)
	}
	if errors.Is(err, likes.ErrInvalid) {
		return cli.WithCode(cli.Usage, err)
	}
	late := serve && errors.Is(err, likes.ErrUnavailable)
	switch {
	case late:
		t.log.Warn("not every database says which slots it has; those that do not are asked nothing until they do", "error", err)
		for c := range all {
			_ = follow.Look(ctx, c) // it keeps why
		}
	case err != nil || follow.Map().Version == 0: // no instance has started yet
		return err
	}
	home := follow.Map().Home
	if home != t.slots && cfg.Postgres.SlotsGiven() {
		t.log.Warn("slots have been moved: postgres.clusters gives others to the databases than their own map does, which holds; `likectl slots list` shows it")
	}
	t.slots, t.follow = home, follow
	t.opened.Go(ctx, "map of slots", func(ctx context.Context) {
		var giving sync.WaitGroup
		if late {
			giving.Go(func() { t.giveSlots(ctx) })
		}
		defer giving.Wait()
		t.follow.Run(ctx, func(cluster int, err error) {
			t.log.Warn("a database does not say which slots it has, and is asked nothing until it does", "database", cluster, "error", err)
		})
	})
	return nil
}

// giveSlots gives the map to databases that were away at the start and have none.
func (t *Tier) giveSlots(ctx context.Context) {
	for {
		err := t.follow.Begin(ctx)
		if err == nil || !errors.Is(err, likes.ErrUnavailable) || retry.Sleep(ctx, time.Second) != nil {
			if err != nil && ctx.Err() == nil {
				t.log.Error("databases have no map of slots; `likectl slots list` shows which", "error", err)
			}
			return
		}
	}
}

// startTier3 opens what tier 3 has besides its databases, and what the roles ask for of
// the tier over all of it. A cache, a log or a database that is away is no reason not to
// serve.
func (t *Tier) startTier3(ctx context.Context, cfg config.Config, db edges, clk *clock.Clock, hooks allHooks) error {
	cells, err := t.openCache(ctx, cfg)
	if err != nil {
		return err
	}
	c, err := t.logConfig(ctx, cfg)
	if err != nil {
		return err
	}
	log, err := t.openLog(ctx, c)
	if err != nil {
		return err
	}
	t.ends = log.Bounds
	// Every like waits for the clock: none is taken until it is known.
	err = errNotAnswered
	if t.answered() {
		err = clk.Measure(ctx, db.Now)
	}
	if err != nil {
		t.log.Warn("reference clock not read; likes are refused until it is", "error", err)
	}
	if cfg.Has(config.RoleAPI) {
		t.holdID(ctx, t.databases[0], clk)
	}
	b := tier3.Backends{
		Slots: t.slots, Follow: t.follow, Topic: c.Topic, Log: log, Cells: cells, Recents: cells.Recents(), Beats: cells, Clock: clk,
	}
	done, err := t.guardDatabases(&b)
	if err != nil {
		return err
	}
	policy := ladder.RedisPolicy()
	policy.Timeout, policy.ProbeTimeout = cfg.Redis.Timeout, cfg.Redis.Timeout
	if b.CacheGuard, err = t.guard(ladder.BackendConfig{
		Name: "redis", Role: ladder.Cache, Policy: policy, Probe: cells.Ping,
		Means: "counts and memberships are read from the databases, a little later than the log; nothing is lost",
	}); err != nil {
		return err
	}
	policy = ladder.KafkaPolicy()
	policy.Timeout = cfg.Kafka.Timeout
	guard, err := t.guard(ladder.BackendConfig{
		Name: "kafka", Role: ladder.Log, Policy: policy, Probe: log.Ping,
		Means: "likes are kept on this machine and answered 202 accepted, and go to the log when it is back; counts stand still",
	})
	if err != nil {
		return err
	}
	if log.found.Load() != nil {
		proven(ctx, guard)
	}
	b.LogGuard = guard
	t.redis = cells
	t.Backend = strings.Join([]string{c.String(), t.Backend, cells.String()}, ", ")
	if cfg.Embedded {
		t.Backend += "; of kafka and redis, stand-ins inside this process: for trying tier 3 out"
	}
	if cfg.Has(config.RoleAggregator) {
		c.Topic = cfg.Kafka.DeadLetterTopic
		dead, err := t.openLog(ctx, c)
		if err != nil {
			return err
		}
		if err := t.startAggregator(cfg, b, dead, probed(hooks.aggregator, done)); err != nil { //nolint:contextcheck // its windows are nobody's call; Close ends them
			return err
		}
		t.forgetEvents(ctx, cfg, db, clk, hooks.Forgot)
	}
	return t.startInstance(ctx, cfg, b, hooks.ofInstance(cfg.Write.Lanes))
}

// guardDatabases puts a circuit breaker before each database, and returns who is to be told
// of the transactions of each.
func (t *Tier) guardDatabases(b *tier3.Backends) ([]func(error), error) {
	done := make([]func(error), len(t.databases))
	for i, db := range t.databases {
		c := ladder.BackendConfig{
			Name: string(t.engine), Part: true,
			Means: "likes of its items are in the log and answered 202 accepted, counted when it is back; reads of them give the last known values, marked stale",
		}
		if i == 0 { // it has what is not divided
			c.Probe, c.Instead = t.late.do, func() string { return cmp.Or(t.withoutID(), t.withoutSight()) }
		}
		if len(t.databases) > 1 {
			c.Name = fmt.Sprintf("%s-%d", t.engine, i)
		}
		guard, told, err := t.guardDatabase(db, c)
		if err != nil {
			return nil, err
		}
		done[i] = told
		of := tier3.Cluster{Database: db, Guard: guard}
		if t.follow != nil {
			of.Slots = db.(store.SlotMaps) //nolint:forcetypeassert // as it was for the follower
		}
		b.Clusters = append(b.Clusters, of)
		if i == 0 {
			t.Guarded = guard.Do
		}
	}
	return done, nil
}

// probed has windows say whether a database takes writes: one that is busy is not probed.
func probed(h tier3.AggregatorHooks, done []func(error)) tier3.AggregatorHooks {
	next := h.Window
	h.Window = func(cluster int, w tier3.WindowStats, took time.Duration, err error) {
		done[cluster](err)
		next(cluster, w, took, err)
	}
	return h
}

// ofInstance has those who follow what is written told of what is answered: at this tier
// no transaction of an instance says it.
func (h *allHooks) ofInstance(lanes int) tier3.Hooks {
	instance, wrote := h.tier3, h.Wrote
	instance.Answered = func(ms []likes.Mutation, results []likes.Result) {
		h.tier3.Answered(ms, results)
		tellWritten(ms, results, lanes, wrote)
	}
	return instance
}

// startAggregator applies the log to the databases in this process.
func (t *Tier) startAggregator(cfg config.Config, b tier3.Backends, dead store.Log, hooks tier3.AggregatorHooks) error {
	host, _ := os.Hostname() // only to be recognised by
	a, err := tier3.StartAggregator(b, dead, tier3.AggregatorConfig{
		Member: fmt.Sprintf("%s-%d-%s", host, os.Getpid(), rand.Text()[:6]),
		Life:   cfg.Aggregate.Life, Lanes: cfg.Aggregate.Lanes, MaxEvents: cfg.Aggregate.MaxEvents, Remembered: cfg.Events.Retention,
	}, t.loud(hooks))
	if err != nil {
		return err
	}
	t.opened.Push("aggregator", a.Close)
	t.Behind = a.Behind
	return nil
}

// forgetEvents has the databases forget the events of tallies that are old enough, which at
// the other tiers the write path does.
func (t *Tier) forgetEvents(ctx context.Context, cfg config.Config, db edges, clk *clock.Clock, forgot func(int, time.Duration, error)) {
	t.opened.Go(ctx, "memory of events", func(ctx context.Context) { writepath.Forget(ctx, db, clk, cfg.Events.Retention, forgot) })
}

// loud logs what somebody has to be told.
func (t *Tier) loud(h tier3.AggregatorHooks) tier3.AggregatorHooks {
	letter, out := h.DeadLetter, h.OutOfLog
	h.DeadLetter = func(cluster, partition int, offset int64, reason, err error) {
		if err != nil {
			t.log.Warn("a record of the log cannot be set aside; it and those behind it wait", "database", cluster, "partition", partition, "offset", offset, "error", err)
		} else {
			t.log.Error("a record of the log cannot be applied and was set aside in the topic of dead letters", "database", cluster, "partition", partition, "offset", offset, "reason", reason)
		}
		if letter != nil {
			letter(cluster, partition, offset, reason, err)
		}
	}
	h.OutOfLog = func(cluster int, what *store.OutOfLogError) {
		t.log.Error("records that were to be applied are not in the log", "database", cluster, "error", what)
		if out != nil {
			out(cluster, what)
		}
	}
	h.Regained = func(cluster int, slots shard.Set) {
		t.log.Error("a database had forgotten that it has these slots, and has them again: it has lost commits, or an older backup was put back; "+
			"`likectl reconcile --from-log --dry-run` lists what is missing", "database", cluster, "slots", slots.String())
	}
	return h
}

// startInstance starts the service of this process.
func (t *Tier) startInstance(ctx context.Context, cfg config.Config, b tier3.Backends, hooks tier3.Hooks) error {
	waiting, err := t.openSpool(ctx, cfg)
	if err != nil {
		return err
	}
	types, err := cfg.ItemTypes()
	if err != nil {
		return err
	}
	service, err := tier3.Start(b, //nolint:contextcheck // its flushes outlive the callers; Close ends them
		tier3.Own{Spool: waiting, TypeName: types.Name},
		tiers.Tier3(),
		tier3.Config{
			Read:         batch.Config{Lanes: cfg.Write.Lanes, MaxBatch: cfg.Write.MaxBatch, MaxQueue: cfg.Write.MaxQueue, FlushTimeout: cfg.Write.Timeout},
			Append:       batch.Config{Lanes: appendLanes, MaxBatch: cfg.Write.MaxBatch, MaxQueue: cfg.Write.MaxQueue, FlushTimeout: cfg.Write.Timeout},
			NearCounters: cfg.Near.Entries, NearBytes: int64(cfg.Near.MaxBytes), NearFresh: cfg.Near.Fresh,
		}, hooks)
	if err != nil {
		return err
	}
	t.opened.Push("instance", service.Close)
	t.Service, t.Queued, t.Spool, t.Cache = service, service.Queued, waiting, service
	return nil
}

// appendLanes is how many requests to the log are under way at once.
const appendLanes = 4

// logConfig returns where the log is, with a stand-in in this process if the command line
// has asked for it.
func (t *Tier) logConfig(ctx context.Context, cfg config.Config) (kafka.Config, error) {
	c := kafkaConfig(cfg)
	c.Create, c.Logger = true, t.log
	if len(c.Addrs) > 0 {
		return c, nil
	}
	broker, err := kafkastandin.Start(ctx, filepath.Join(cfg.Data, logFolder))
	if err != nil {
		return c, err
	}
	t.opened.Push("kafka stand-in", func(context.Context) error { broker.Close(); return nil })
	c.Addrs, c.Replication, c.MinISR = []string{broker.Addr()}, 1, 1
	return c, nil
}

// logFolder is where in the data folder the stand-in for Kafka has what it keeps.
const logFolder = "kafka"

func kafkaConfig(cfg config.Config) kafka.Config {
	k := cfg.Kafka
	return kafka.Config{
		Addrs: k.Addrs, Topic: k.Topic, Partitions: k.Partitions, Replication: k.Replication, MinISR: k.MinISR, Retention: k.Retention,
		Username: k.Username, Password: k.Password.Reveal(), Mechanism: kafka.Mechanism(k.Mechanism), TLS: k.TLS,
		Compression: kafka.Compression(k.Compression), Timeout: k.Timeout, MaxFetch: k.MaxFetch,
	}
}

// OpenLogs opens the log of the configuration and that of its dead letters. Unlike a tier
// it makes no topics that are missing: a command that looks at what is there must not
// answer a misspelt topic with an empty one.
func OpenLogs(ctx context.Context, cfg config.Config) (main, dead *kafka.Log, closeBoth func(context.Context) error, err error) {
	c := kafkaConfig(cfg)
	if main, err = kafka.Open(ctx, c); err != nil {
		return nil, nil, nil, err
	}
	c.Topic = cfg.Kafka.DeadLetterTopic
	if dead, err = kafka.Open(ctx, c); err != nil {
		return nil, nil, nil, errors.Join(err, main.Close())
	}
	return main, dead, func(context.Context) error { return errors.Join(main.Close(), dead.Close()) }, nil
}

// openOne opens one database of several.
func (t *Tier) openOne(ctx context.Context, cfg config.Config, dsn config.Secret, serve bool) (*postgres.Store, error) {
	cfg.Postgres.DSN = dsn
	late := serve && cfg.Tier > 2
	writers := cfg.Write.Lanes + cfg.Replay.Lanes + cfg.Tally.Lanes
	if cfg.Tier > 2 {
		writers = max(writers, cfg.Aggregate.Lanes+1)
	}
	c := postgres.Config{
		DSN: dsn.Reveal(), MaxConns: cfg.Postgres.MaxConns, Writers: writers,
		StatementTimeout: cfg.Postgres.StatementTimeout, AllowUnsafe: cfg.Postgres.AllowUnsafe, SchemaUp: schemaUp(cfg), Logger: t.log,
		Cached: cfg.Tier > 1, FollowCached: !serve, Late: late,
	}
	if late {
		c.Accept = t.key.accept
	}
	if cfg.Tier > 2 {
		c.Topic = cfg.Kafka.Topic
	}
	db, err := postgres.Open(ctx, c)
	if err != nil {
		return nil, Unreached(cfg, err)
	}
	t.opened.Push("postgres", func(ctx context.Context) error { return within(ctx, db.Close) })
	return db, nil
}

// checkLog says what tier 3 needs.
func checkLog(cfg config.Config) error {
	missing := func(what, key, variable string) error {
		return cli.Usagef("tier %d needs a %s: set %s in a file given with -c, or %s; configs/tier3.yaml shows all of it; "+
			"or add --embedded (embedded: true in the file) to run all of it in this process", cfg.Tier, what, key, variable)
	}
	switch {
	case cfg.Embedded:
		return nil
	case cfg.Postgres.DSN == "":
		return missing("Postgres", "postgres.dsn or postgres.clusters", "LIKECTL_POSTGRES_DSN")
	case len(cfg.Redis.Addrs) == 0:
		return missing("Redis", "redis.addrs", "LIKECTL_REDIS_ADDRS")
	case len(cfg.Kafka.Addrs) == 0:
		return missing("Kafka", "kafka.addrs", "LIKECTL_KAFKA_ADDRS")
	default:
		return nil
	}
}

// logHooks tell the metrics what only tiers with a log do.
func logHooks(m *telemetry.Metrics) (tier3.Hooks, tier3.AggregatorHooks) {
	instance := tier3.Hooks{
		Flushed: m.Flushed, Answered: m.Answered, Spooled: m.Spooled, Replayed: m.Replayed, Noted: m.LogNoted, Watched: m.LogWatched,
		Read: func(kind string, from tier3.Reads) { countReads(m, kind, tier2.Reads(from)) },
	}
	aggregator := tier3.AggregatorHooks{
		Window: func(cluster int, w tier3.WindowStats, took time.Duration, err error) {
			m.LogWindow(cluster, w.Events, w.Applied, took, err)
		},
		Published:  m.LogPublished,
		DeadLetter: func(_, _ int, _ int64, _, err error) { m.LogDeadLetter(err) },
		OutOfLog:   func(_ int, what *store.OutOfLogError) { m.LogOutOf(what.From >= what.First) },
	}
	return instance, aggregator
}

// gaugeLag shows how far the databases are behind the log.
func (t *Tier) gaugeLag(m *telemetry.Metrics) {
	behind := func(of func(tier3.Behind) float64) func() float64 {
		return func() (worst float64) {
			if t.Behind == nil {
				return 0
			}
			for _, b := range t.Behind() {
				worst = max(worst, of(b))
			}
			return worst
		}
	}
	m.Gauge("likectl_log_lag_records", "Records of the log that are not applied, of the database that is most behind.",
		behind(func(b tier3.Behind) float64 { return float64(b.Records) }))
	m.Gauge("likectl_log_lag_seconds", "Age of the oldest record of the log that is read and not applied.",
		behind(func(b tier3.Behind) float64 { return b.Oldest.Seconds() }))
}
