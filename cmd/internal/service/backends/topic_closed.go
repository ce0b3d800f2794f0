package backends

import (
	"context"
	"errors"
	"slices"

	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/postgres"
)

// A database that is restored to a time before partitions were added knows only the old topic. A command applies the rest
// of that topic, and then binds the database to the new one, from which the aggregators catch up.

// ClosedTopic is a topic that a migration has closed, with the databases that may still be bound to it.
type ClosedTopic struct {
	Topic string
	// Config names the current topic.
	Config    config.Config
	Databases []*postgres.Store
}

// Log checks the closed topic, and derives its configuration from that of the current one.
func (t ClosedTopic) Log(ctx context.Context, c kafka.Config) (kafka.Config, error) {
	closed := t.Topic
	switch {
	case len(t.Databases) == 0 || t.Config.Needs().Registers:
		return c, usageerr.Errorf("--closed-topic is for tier 3 on real servers")
	case closed == c.Topic:
		return c, usageerr.Errorf("topic %s is the configured one; give the configuration that the service is to run with", closed)
	}
	if _, err := partitionsOf(ctx, c); err != nil { // a mistyped topic must not be bound
		return c, err
	}
	if _, err := t.unbound(ctx); err != nil {
		return c, err
	}
	c.Topic = closed
	partitions, err := partitionsOf(ctx, c)
	c.Partitions = partitions
	return c, err
}

func partitionsOf(ctx context.Context, c kafka.Config) (int, error) {
	ends, err := planner.TopicEnds(ctx, c)
	if errors.Is(err, planner.ErrNoTopic) {
		err = usageerr.Errorf("there is no topic %q on the configured brokers", c.Topic)
	}
	return len(ends), err
}

// unbound returns the databases that know the closed topic and not the configured one. If the first database is among them,
// a running instance would write to the closed topic, so there must be none.
func (t ClosedTopic) unbound(ctx context.Context) (all []*postgres.Store, _ error) {
	for _, db := range t.Databases {
		current, err1 := db.Progress(ctx, t.Config.Kafka.Topic)
		closed, err2 := db.Progress(ctx, t.Topic)
		switch err := errors.Join(err1, err2); {
		case err != nil:
			return nil, err
		case len(current) > 0:
		case len(closed) == 0:
			return nil, usageerr.Errorf("%v knows neither topic %s nor %s; name the one in its table likectl_log", db, t.Config.Kafka.Topic, t.Topic)
		default:
			all = append(all, db)
		}
	}
	if !slices.Contains(all, t.Databases[0]) {
		return all, nil
	}
	return all, usageerr.Mark(migrate.RequireStopped(ctx, t.Databases[0]))
}

// Bind binds the databases to the current topic, and returns their number.
func (t ClosedTopic) Bind(ctx context.Context) (int, error) {
	all, err := t.unbound(ctx)
	if err != nil {
		return 0, err
	}
	if slices.Contains(all, t.Databases[0]) {
		from := migrate.Side{Tier: t.Config.Tier, Topic: t.Topic}
		if err := migrate.RecordMove(ctx, t.Databases[0], from, planner.SideOf(t.Config)); err != nil {
			return 0, err
		}
	}
	for _, db := range all {
		if err := db.RaiseEpoch(ctx); err != nil { // the versions of cached counts are offsets in the closed topic
			return 0, err
		}
		if err := db.AllowTopic(ctx, t.Config.Kafka.Topic); err != nil {
			return 0, err
		}
	}
	return len(all), t.Databases[0].Tables().SetNote(ctx, appliedNote(t.Topic), "yes")
}
