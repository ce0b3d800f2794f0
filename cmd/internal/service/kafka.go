package service

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"likectl/cmd/internal/service/backends"
	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/jobs/reconcile/fromlog"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/kafka/mirror"
	"likectl/pkg/store/kafka/substitute"
	"likectl/pkg/store/postgres"
)

// logConfig returns the log's configuration. If no brokers are configured, it starts the in-process substitute for Kafka.
func (a *Assembly) logConfig(ctx context.Context) (kafka.Config, error) {
	c := a.Config.Kafka.Store()
	c.Create, c.Logger = true, a.log
	if len(c.Addrs) > 0 {
		c.Identity = a.Identity
		return c, nil
	}
	a.local.logMu.Lock()
	defer a.local.logMu.Unlock()
	if a.local.kafka == "" {
		broker, err := substitute.Start(ctx, filepath.Join(a.Config.Data, logFolder))
		if err != nil {
			return c, err
		}
		a.local.opened.Push("kafka stand-in", func(context.Context) error { broker.Close(); return nil })
		a.local.kafka = broker.Addr()
	}
	c.Addrs, c.Replication, c.MinISR = []string{a.local.kafka}, 1, 1
	return c, nil
}

// logFolder is the Kafka substitute's folder within the data folder.
const logFolder = "kafka"

// OpenLogs opens the log and the dead-letter topic. It creates neither, so that a misspelled topic is
// an error and not an empty result.
func OpenLogs(ctx context.Context, cfg config.Config) (_, _ store.Log, closeBoth func(context.Context) error, err error) {
	c := cfg.Kafka.Store()
	main, err := kafka.Open(ctx, c)
	if err != nil {
		return nil, nil, nil, err
	}
	c.Topic = cfg.Kafka.DeadLetterTopic
	if found, err := kafka.Inspect(ctx, c); err == nil && !found.Missing {
		c.Partitions = found.Partitions // the dead letters may be those of a closed topic with fewer partitions
	}
	dead, err := kafka.Open(ctx, c)
	if err != nil {
		return nil, nil, nil, errors.Join(err, main.Close())
	}
	return main, dead, func(context.Context) error { return errors.Join(main.Close(), dead.Close()) }, nil
}

// CheckAppend fails if aggregators might never read what a command appends to the configured topic, or if another store's
// would, or if the dead letters are another store's. It cannot tell, and returns nil, if no database is configured.
func CheckAppend(ctx context.Context, cfg config.Config) error {
	if cfg.Postgres.DSN == "" {
		return nil
	}

	c := cfg.Postgres.Store(cfg.Postgres.DSNs()[0])
	c.Passive, c.AllowUnsafe, c.SchemaUp = true, true, backends.SchemaUp(cfg)
	db, err := postgres.Open(ctx, c)
	if err != nil {
		return Unreached(cfg, err)
	}
	defer func() { _ = db.Close() }() // read-only, so a close error loses nothing

	// The topic must stay in use.
	r, err := migrate.Load(ctx, db)
	if err != nil {
		return err
	}
	if r.Active() {
		return usageerr.Errorf("a migration is under way, and may close topic %s; nothing was changed; finish it or roll it back first", cfg.Kafka.Topic)
	}
	if err := refuseRetired(&r, cfg.Kafka.Topic); err != nil {
		return err
	}

	// Both topics must belong to this store.
	id, err := datadir.Identity(ctx, db.Tables())
	if err != nil {
		return err
	}
	user, err := backends.ReadTopicUser(ctx, db, id, cfg.Kafka.Topic)
	if err != nil {
		return err
	}
	if err := user.Check(ctx, cfg.Kafka.Store()); err != nil {
		return err
	}
	return user.CheckDeadLetters(ctx, cfg.Kafka)
}

// refuseRetired fails if a migration has closed the topic.
func refuseRetired(r *migrate.Record, topic string) error {
	if slices.Contains(r.Retired, topic) {
		return usageerr.Errorf("a migration has closed topic %s; nothing was changed; give the configuration that the service runs with now", topic)
	}
	return nil
}

// openLog opens the log, and makes its topic if that is missing.
func (a *Assembly) openLog(ctx context.Context) (err error) {
	a.kafka, err = a.logConfig(ctx)
	if err != nil {
		return err
	}
	user, err := a.topicUser(ctx)
	if err != nil {
		return err
	}
	c := a.kafka
	if !a.options.anyWriter {
		c.Admit = user.Admit
	}
	a.Stores.Log, err = a.opener().Topic(ctx, c)
	return err
}

// logEnds returns the end offsets of the log in the data folder.
func (l *local) logEnds(ctx context.Context, topic string) ([]store.LogBounds, error) {
	dir := filepath.Join(l.dir.Path(), logFolder)
	l.logMu.Lock()
	defer l.logMu.Unlock()
	c := config.Default().Kafka.Store() // use the defaults, because the in-process Kafka takes no credentials
	c.Addrs = []string{l.kafka}
	c.Topic = topic
	if l.kafka == "" {
		broker, err := substitute.Start(ctx, dir)
		if err != nil {
			return nil, err
		}
		defer broker.Close()
		c.Addrs = []string{broker.Addr()}
	}
	return planner.TopicEnds(ctx, c)
}

// WithLog returns the databases with their log, for comparing the two. It creates no topic.
func (a *Assembly) WithLog(ctx context.Context) (s fromlog.Stores, err error) {
	c, err := a.logConfig(ctx)
	if err != nil {
		return s, err
	}
	c.Create = false
	if a.options.ClosedTopic != "" {
		closed := backends.ClosedTopic{Topic: a.options.ClosedTopic, Config: a.Config, Databases: a.Postgres}
		if c, err = closed.Log(ctx, c); err != nil {
			return s, err
		}
	} else if err := backends.RefuseLostTopics(ctx, a.Config, a.shared); err != nil {
		return s, err
	}

	log, err := kafka.Open(ctx, c)
	if err != nil {
		return s, usageerr.Mark(err)
	}
	a.opened.Push("log "+c.Topic, func(context.Context) error { return log.Close() })
	if a.Stores.Log == nil { // otherwise the backend's name already includes the log
		a.Backend = fmt.Sprintf("%v, %s", log, a.Backend)
	}

	s = a.Tier.Ledgers
	s.Log, s.Topic = log, c.Topic
	s.Closed = a.options.ClosedTopic != ""
	if s.IDs, err = a.lostIDs(ctx); err != nil {
		return s, err
	}
	if f := a.Stores.Follow; f != nil {
		version := f.Map().Version
		s.Moved = func() error {
			if f.Map().Version == version {
				return nil
			}
			return likes.Errorf(likes.ErrUnavailable, "slots moved to another database during this run, so missing rows may be there; nothing more is changed; run it again")
		}
	}
	return s, nil
}

// BindTopic binds restored databases to the configured topic, and returns their number. All of [Options.ClosedTopic] must
// have been applied. It can be repeated.
func (a *Assembly) BindTopic(ctx context.Context) (int, error) {
	if a.onSQLite() { // it is not bound to a topic
		return 0, nil
	}
	closed := backends.ClosedTopic{Topic: a.options.ClosedTopic, Config: a.Config, Databases: a.Postgres}
	return closed.Bind(ctx)
}

// AddDeadLetters opens or creates the dead-letter topic, which is needed to apply the log. The log must be open.
func (a *Assembly) AddDeadLetters(ctx context.Context) (err error) {
	if a.Stores.Dead != nil {
		return nil
	}
	c := a.kafka
	c.Topic = a.Config.Kafka.DeadLetterTopic
	a.Stores.Dead, err = a.opener().Topic(ctx, c)
	return err
}

// openProbes opens the topic of heartbeats, after openLog.
func (a *Assembly) openProbes(ctx context.Context) (err error) {
	a.Regions.probes, err = a.opener().Topic(ctx, mirror.Probes(a.kafka))
	return err
}
