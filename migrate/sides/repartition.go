package sides

import (
	"context"
	"fmt"
	"slices"

	"likectl/migrate"
	"likectl/pkg/config"
	"likectl/pkg/placement"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
)

// repartition is the move to another topic within tier 4. The source and the target use the same edges and counts, so nothing
// is copied or relayed. Only one topic at a time may write to a database ([store.TopicTurns]).
type repartition struct {
	migrate.InPlace
	serving *Tier
	own     config.Config
}

// Prepare implements [migrate.Move]. Before the target may be opened, it gives the source topic the right to write to each
// database ([store.TopicTurns]).
func (m repartition) Prepare(ctx context.Context, j *migrate.Job) error {
	target, err := Config(m.own, &j.Record, j.Record.Side(migrate.Target))
	if err != nil {
		return err
	}
	if Fingerprint(target) != j.Record.Side(migrate.Target).Fingerprint {
		return fmt.Errorf("%s differs here from where the migration was started", target.File())
	}
	if err := m.takeTurn(ctx); err != nil {
		return err
	}
	for _, db := range m.serving.Postgres {
		if err := db.Place(ctx, placement.Of(target)); err != nil {
			return err
		}
	}
	return m.Allow(ctx)
}

// takeTurn gives the serving topic the exclusive right to write to each database. It then writes the other topic's
// pending edges to Cassandra.
func (m repartition) takeTurn(ctx context.Context) error {
	at := placement.Of(m.serving.Config)
	for _, db := range m.serving.Postgres {
		if err := db.Place(ctx, at); err != nil {
			return err
		}
		if _, err := db.TakeTurn(ctx, at.Topic, 0); err != nil {
			return err
		}
	}
	_, err := m.serving.Flush(ctx)
	return err
}

// Verify implements [migrate.Move]. It runs only if the operator asked for it. Nothing was copied, so a cutover
// need not wait for a recount of all edges.
func (m repartition) Verify(ctx context.Context, j *migrate.Job, v *migrate.Verification) error {
	if j.Record.Asked == nil {
		return nil
	}
	return m.InPlace.Verify(ctx, j, v)
}

// Drain implements [migrate.Move].
func (m repartition) Drain(ctx context.Context, j *migrate.Job, from migrate.End) error {
	if err := m.InPlace.Drain(ctx, j, from); err != nil {
		return err
	}
	return m.takeTurn(ctx)
}

// Retire implements [migrate.Move]. It unregisters the closed topic from the databases, so that the topic is never
// applied again.
func (m repartition) Retire(ctx context.Context, j *migrate.Job, closed migrate.End) error {
	err := m.takeTurn(ctx)
	for _, db := range m.serving.Postgres {
		if err == nil {
			err = dropTopic(ctx, db, j.Record.Side(closed).Topic)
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
		err = db.ClearRedo(ctx, topic, all[i].Share)
	}
	return err
}

// addRepartition extends a route that stays at tier 4, if the target has another topic.
func (p planner) addRepartition(ctx context.Context, to migrate.Side, q migrate.Request) error {
	if len(p.Route) > 1 || q.Target == "" || to.Tier != RegionTier {
		return nil
	}
	now := p.t.Config
	cfg, err := loadFile(q.Target)
	if err != nil || placement.Of(cfg) == placement.Of(now) {
		return err
	}
	last, err := migrate.Load(ctx, p.reg)
	switch {
	case err != nil:
		return err
	case to.Embedded:
		return invalid("only a service of tier 4 on real servers can change its topic")
	case to.File == Of(p.own).File || to.File == Of(now).File:
		return invalid("--target must be a new file, because the instances need the present one until the migration ends")
	case cfg.Kafka.Stripes != now.Kafka.Stripes || cfg.Cassandra.Keyspace != now.Cassandra.Keyspace || !slices.Equal(cfg.Cassandra.Addrs, now.Cassandra.Addrs):
		return invalid("the edges stay where they are, so %s must keep kafka.stripes, cassandra.addrs and cassandra.keyspace", q.Target)
	case cfg.Kafka.Topic == now.Kafka.Topic || slices.Contains(last.Retired, cfg.Kafka.Topic):
		return invalid("the service has used topic %s; set kafka.topic and kafka.dead_letter_topic in %s to new names", cfg.Kafka.Topic, q.Target)
	}
	p.Route = append(p.Route, to)
	return migrate.RequireGrowth(ctx, p.reg)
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
	return err
}
