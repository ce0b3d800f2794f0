package installation

import (
	"context"
	"errors"
	"slices"

	"likectl/migrate"
	"likectl/migrate/sides"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/postgres"
	"likectl/pkg/usage"
)

// A database that is restored to a time before partitions were added knows only the old topic. A command applies the rest
// of that topic, and then binds the database to the new one, from which the aggregators catch up.

// closedLog checks [Options.ClosedTopic], and returns its configuration.
func (t *Tier) closedLog(ctx context.Context, c kafka.Config) (kafka.Config, error) {
	closed := t.options.ClosedTopic
	switch {
	case t.onSQLite() || t.Config.Needs().Registers:
		return c, usage.Errorf("--closed-topic is for tier 3 on real servers")
	case closed == c.Topic:
		return c, usage.Errorf("topic %s is the configured one; give the configuration that the service is to run with", closed)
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
	ends, err := sides.TopicEnds(ctx, c)
	if errors.Is(err, sides.ErrNoTopic) {
		err = usage.Errorf("there is no topic %q on the configured brokers", c.Topic)
	}
	return len(ends), err
}

// unbound returns the databases that know the closed topic and not the configured one. If the first database is among them,
// a running instance would write to the closed topic, so there must be none.
func (t *Tier) unbound(ctx context.Context) (all []*postgres.Store, _ error) {
	for _, db := range t.Postgres {
		current, err1 := db.Progress(ctx, t.Config.Kafka.Topic)
		closed, err2 := db.Progress(ctx, t.options.ClosedTopic)
		switch err := errors.Join(err1, err2); {
		case err != nil:
			return nil, err
		case len(current) > 0:
		case len(closed) == 0:
			return nil, usage.Errorf("%v knows neither topic %s nor %s; name the one in its table likectl_log", db, t.Config.Kafka.Topic, t.options.ClosedTopic)
		default:
			all = append(all, db)
		}
	}
	if !slices.Contains(all, t.shared) {
		return all, nil
	}
	return all, usage.Mark(migrate.RequireStopped(ctx, t.Registry()))
}

// BindTopic binds restored databases to the configured topic, and returns their number. All of [Options.ClosedTopic] must
// have been applied. It can be repeated.
func (t *Tier) BindTopic(ctx context.Context) (int, error) {
	all, err := t.unbound(ctx)
	if err != nil {
		return 0, err
	}
	if slices.Contains(all, t.shared) {
		var partial migrate.TargetFile
		if len(t.own.Rules().Differences(t.Config.Rules())) > 0 {
			partial = sides.FileOf(t.own)
		}
		from := migrate.Side{Tier: t.Config.Tier, Topic: t.options.ClosedTopic}
		if err := migrate.RecordMove(ctx, t.Registry(), from, sides.Of(t.Config), partial); err != nil {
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
	return len(all), t.Tables()[0].SetNote(ctx, appliedNote(t.options.ClosedTopic), "yes")
}
