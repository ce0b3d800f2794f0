package planner

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"likectl/migrate"
	"likectl/pkg/config"
	"likectl/pkg/jobs/reconcile/fromlog"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/postgres"
	"likectl/tiers"
)

// unstripedRepartition is the move to another topic within tier 3. Both topics may write at once: Postgres changes a
// count together with its edge, and the newest operation wins in any order.
type unstripedRepartition struct {
	migrate.InPlace
	databases []*postgres.Store
	own       config.Config
}

// Drain implements [migrate.Move]. It ends with a new epoch, because a count's version is an offset in one topic and does
// not show the other topic's writes. A cached count could otherwise lack them for good.
func (m unstripedRepartition) Drain(ctx context.Context, j *migrate.Job, from migrate.End) error {
	err := m.InPlace.Drain(ctx, j, from)
	for _, db := range m.databases {
		if err == nil {
			err = db.RaiseEpoch(ctx)
		}
	}
	return err
}

// Retire implements [migrate.Move]. It leaves the new topic's name in the old one, where it outlives a restore of the databases.
func (m unstripedRepartition) Retire(ctx context.Context, j *migrate.Job, closed migrate.End) error {
	if closed != migrate.Source {
		return nil
	}
	cfg, err := Config(m.own, &j.Record, j.Record.Side(closed))
	if err != nil { // an instance that starts now need not have the old file
		cfg = m.own
	}
	c := cfg.Kafka.Store()
	c.Topic = j.Record.Side(closed).Topic
	found, err := kafka.Inspect(ctx, c)
	if err != nil || found.Missing {
		return err
	}
	c.Partitions = found.Partitions
	log, err := kafka.Open(ctx, c)
	if err != nil {
		return err
	}
	return errors.Join(fromlog.MarkClosed(ctx, log, j.Record.Side(migrate.Target).Topic), log.Close())
}

// repartition is the move to another topic within tier 4. The source and the target use the same edges and counts, so nothing
// is copied or relayed. Only one topic at a time may write to a database ([store.TopicTurns]).
type repartition struct {
	migrate.InPlace
	serving *Tier
	own     config.Config
}

func (m repartition) stores() topicStores {
	return topicStores{tiers.PlacementOf(m.serving.Config), m.serving.Postgres, m.serving.Flush}
}

// target returns the target's configuration.
func (m repartition) target(j *migrate.Job) (config.Config, error) {
	side := j.Record.Side(migrate.Target)
	cfg, err := Config(m.own, &j.Record, side)
	if err == nil && side.Fingerprint != "" && Fingerprint(cfg) != side.Fingerprint {
		err = fmt.Errorf("%s differs here from where the migration was started", cfg.File())
	}
	return cfg, err
}

// Prepare implements [migrate.Move].
func (m repartition) Prepare(ctx context.Context, j *migrate.Job) error {
	target, err := m.target(j)
	if err != nil {
		return err
	}
	return m.stores().add(ctx, target)
}

// topicStores are one region's databases, with the topic that serves.
type topicStores struct {
	serving   store.Placement
	databases []*postgres.Store
	flush     func(context.Context) ([]int64, error)
}

// add registers the target's topic, after it has given the serving topic the right to write.
func (s topicStores) add(ctx context.Context, target config.Config) error {
	err := s.makeSoleWriter(ctx)
	for _, db := range s.databases {
		if err == nil {
			err = db.Place(ctx, store.Placement{Topic: target.Kafka.Topic, Layout: target.Layout(), Keyspace: s.serving.Keyspace})
		}
		if err == nil {
			err = db.AllowTopic(ctx, target.Kafka.Topic)
		}
	}
	return err
}

// makeSoleWriter gives the serving topic the exclusive right to write to each database. It then writes the other topic's
// pending edges to Cassandra.
func (s topicStores) makeSoleWriter(ctx context.Context) error {
	for _, db := range s.databases {
		if err := db.Place(ctx, s.serving); err != nil {
			return err
		}
		if _, err := db.TakeTurn(ctx, s.serving.Topic, 0); err != nil {
			return err
		}
	}
	_, err := s.flush(ctx)
	return err
}

// Drain implements [migrate.Move].
func (m repartition) Drain(ctx context.Context, j *migrate.Job, from migrate.End) error {
	if err := m.InPlace.Drain(ctx, j, from); err != nil {
		return err
	}
	return m.stores().makeSoleWriter(ctx)
}

// Retire implements [migrate.Move]. It unregisters the closed topic from the databases, so that the topic is never
// applied again.
func (m repartition) Retire(ctx context.Context, j *migrate.Job, closed migrate.End) error {
	return m.stores().drop(ctx, j.Record.Side(closed).Topic)
}

func (s topicStores) drop(ctx context.Context, topic string) error {
	err := s.makeSoleWriter(ctx)
	for _, db := range s.databases {
		if err == nil {
			err = store.InheritRecount(ctx, db, s.serving.Topic, topic)
		}
		if err == nil {
			err = dropTopic(ctx, db, topic)
		}
	}
	return err
}

// dropTopic removes a topic's [store.Placement] from db. It also clears the topic's redo records, because they contain
// user ids.
func dropTopic(ctx context.Context, db *postgres.Store, topic string) error {
	if err := db.Place(ctx, store.Placement{Topic: topic}); err != nil {
		return err
	}
	all, err := db.Progress(ctx, topic)
	for i := 0; err == nil && i < len(all); i++ {
		err = db.ClearRedo(ctx, topic, all[i].PartitionLease)
	}
	return err
}

// addRepartition extends a route that stays at a tier with a log, if the target has another topic.
func (p planner) addRepartition(ctx context.Context, to migrate.Side, q migrate.Request) error {
	if len(p.Route) > 1 || q.Target == "" || !to.Needs().Log {
		return nil
	}
	now := p.t.Config
	cfg, err := loadFile(q.Target)
	if cfg = inRegion(cfg, to, to.Region); err != nil || sameLog(cfg, now, to) {
		return err
	}
	last, err := migrate.Load(ctx, p.reg)
	switch {
	case err != nil:
		return err
	case to.Embedded:
		return invalid("only a service on real servers can change its topic")
	case to.File == SideOf(p.own).File || to.File == SideOf(now).File:
		return invalid("--target must be a new file, because the instances need the present one until the migration ends")
	case to.Needs().Registers &&
		(cfg.Kafka.Stripes != now.Kafka.Stripes || cfg.Cassandra.Keyspace != now.Cassandra.Keyspace || !slices.Equal(cfg.Cassandra.Addrs, now.Cassandra.Addrs)):
		return invalid("the edges stay where they are, so %s must keep kafka.stripes, cassandra.addrs and cassandra.keyspace", q.Target)
	case cfg.Kafka.Topic == now.Kafka.Topic || slices.Contains(last.Retired, cfg.Kafka.Topic):
		return invalid("the service has used topic %s; set kafka.topic and kafka.dead_letter_topic in %s to new names", cfg.Kafka.Topic, q.Target)
	}
	p.Route = append(p.Route, to)
	return nil
}

// sameLog reports whether two configurations of a side need no migration.
func sameLog(a, b config.Config, side migrate.Side) bool {
	if side.Needs().Registers {
		return tiers.PlacementOf(a) == tiers.PlacementOf(b)
	}
	// A migration may have renamed an embedded topic.
	return a.Layout() == b.Layout() && (side.Embedded || a.Kafka.Topic == b.Kafka.Topic)
}

// checkSlotMove refuses a migration while slots are being moved, because a slot move depends on the current topic.
func (p planner) checkSlotMove(ctx context.Context) error {
	if len(p.t.Postgres) == 0 {
		return nil
	}
	pending, err := p.t.Postgres[0].Move(ctx)
	if pending != nil {
		return invalid("slots are being moved; finish that with `likectl slots move`, or cancel it with --abort")
	}
	for _, peer := range p.t.Stores.Regions.Peers() {
		s, unreached := peer.Open(ctx)
		if unreached != nil { // later checks report the regions that the migration needs
			continue
		}
		if pending, _ := postgresOf(s)[0].Move(ctx); pending != nil {
			return invalid("slots are being moved in %s; finish that with `likectl slots move --region %[1]s`, or cancel it with --abort", peer.Name)
		}
	}
	return err
}
