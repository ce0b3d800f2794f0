package planner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"likectl/migrate"
	"likectl/migrate/regionsync"
	"likectl/pkg/config"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka/mirror"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/tiers"
	"likectl/tiers/tier5"
)

// regionalRepartition is the move to another topic at tier 5. MirrorMaker keeps each record's topic and partition, so all
// regions change together.
type regionalRepartition struct{ repartition }

var _ migrate.Lockstep = regionalRepartition{}

func postgresOf(s *tier5.Stores) []*postgres.Store {
	return tables.Map(s.Databases, func(db sqlstore.Database) *postgres.Store {
		return db.(*postgres.Store) //nolint:forcetypeassert // the region is on real servers
	})
}

// Lead implements [migrate.Lockstep].
func (m regionalRepartition) Lead(ctx context.Context, f func(string, migrate.Registry, int64) error) (bool, error) {
	v := m.serving.Stores.Regions.View()
	if !v.TakesChanges(m.serving.Config.Region) {
		return false, nil
	}
	for _, p := range v.Peers {
		s, err := p.Open(ctx)
		if err == nil {
			err = f(p.Name, postgresOf(s)[0], v.Epoch)
		}
		if err != nil {
			return true, fmt.Errorf("region %s: %w; if it is lost for good, run `likectl regions leave %[1]s`", p.Name, err)
		}
	}
	return true, nil
}

// withRegions opens every region with the topic of cfg, for as long as f runs.
func (t *Tier) withRegions(ctx context.Context, cfg config.Config, f func([]config.Config, []*tier5.Stores) error) (err error) {
	topology := t.Stores.Regions.View().Topology
	configs, all := make([]config.Config, len(topology.Regions)), make([]*tier5.Stores, len(topology.Regions))
	for i, name := range topology.Regions {
		if configs[i], err = Region(cfg, topology, name); err != nil {
			return err
		}
		var release func()
		if all[i], release, err = t.OpenRegion(ctx, configs[i], WithLog); err != nil {
			return err
		}
		defer release()
	}
	return f(configs, all)
}

func (m regionalRepartition) inEachRegion(ctx context.Context, f func(topicStores) error) error {
	return m.serving.withRegions(ctx, m.serving.Config, func(configs []config.Config, all []*tier5.Stores) error {
		for i, s := range all {
			if err := f(topicStores{tiers.PlacementOf(configs[i]), postgresOf(s), s.Flush}); err != nil {
				return fmt.Errorf("region %s: %w", s.Region, err)
			}
		}
		return nil
	})
}

// Prepare implements [migrate.Move].
func (m regionalRepartition) Prepare(ctx context.Context, j *migrate.Job) error {
	target, err := m.target(j)
	if err != nil {
		return err
	}
	return m.inEachRegion(ctx, func(s topicStores) error { return s.add(ctx, target) })
}

// Copy implements [migrate.Move]. It waits until the new topic is mirrored.
func (m regionalRepartition) Copy(ctx context.Context, j *migrate.Job) error {
	operator := regionsync.Manual{File: j.Record.Side(migrate.Target).File, Present: j.Record.Side(migrate.Source).File, Mesh: func() (mirror.Mesh, error) {
		cfg, err := m.target(j)
		cfg.Regions = slices.DeleteFunc(slices.Clone(cfg.Regions), func(r config.Region) bool { return !m.serving.Stores.Regions.View().Has(r.Name) })
		return cfg.Mesh(), err
	}}
	return j.Await(ctx, func() (string, error) { return operator.Mirror(ctx) })
}

// Drain implements [migrate.Move].
func (m regionalRepartition) Drain(ctx context.Context, j *migrate.Job, from migrate.End) error {
	cfg, err := Config(m.own, &j.Record, j.Record.Side(from))
	if err == nil {
		err = m.serving.withRegions(ctx, cfg, func(_ []config.Config, all []*tier5.Stores) error {
			return regionsync.AwaitMirrored(ctx, j, all, cfg.Kafka.Retention)
		})
	}
	if err != nil {
		return err
	}
	return m.inEachRegion(ctx, func(s topicStores) error { return s.makeSoleWriter(ctx) })
}

// Retire implements [migrate.Move].
func (m regionalRepartition) Retire(ctx context.Context, j *migrate.Job, closed migrate.End) error {
	return m.inEachRegion(ctx, func(s topicStores) error { return s.drop(ctx, j.Record.Side(closed).Topic) })
}

// checkNewTopic checks that every region can change to the target's topic.
func (p planner) checkNewTopic(ctx context.Context, target config.Config) error {
	if p.t.Config.Global.Writer == config.WriterFlink {
		p.Fail("global store", "a Flink job counts the present topic", "its counts would stop changing",
			"set global.writer to aggregators; after the migration, start the job anew on the new topic")
	}
	return p.t.withRegions(ctx, p.t.Config, func(configs []config.Config, all []*tier5.Stores) error {
		for i, s := range all {
			if err := checkTopicIn(ctx, s, configs[i], target); err != nil {
				p.Fail("region "+s.Region, err.Error(), "all regions must change their topic together", "correct that, and run this again")
			}
		}
		return nil
	})
}

func checkTopicIn(ctx context.Context, s *tier5.Stores, now, target config.Config) error {
	target, err := Region(target, tier5.Topology{}, s.Region)
	if err != nil {
		return err
	}
	now.Kafka.Topic, now.Kafka.Partitions = target.Kafka.Topic, target.Kafka.Partitions
	if Fingerprint(now) != Fingerprint(target) {
		return errors.New("the target names another Redis, Kafka or keyspace than the region uses")
	}
	if err := migrate.RequireReady(ctx, postgresOf(s)[0], target.Regions[target.RegionNumber()]); err != nil {
		return err
	}
	if left, err := regionsync.Uncounted(ctx, s); left > 0 || err != nil {
		return cmp.Or(err, errors.New("it is still counting the likes that it received on joining"))
	}
	ends, err := TopicEnds(ctx, target.Kafka.Store())
	switch {
	case errors.Is(err, ErrNoTopic):
		return nil
	case err == nil && (len(ends) != target.Kafka.Partitions || slices.ContainsFunc(ends, func(b store.LogBounds) bool { return b.End > 0 })):
		return fmt.Errorf("topic %s has records or another number of partitions; set kafka.topic in the target to a new name", target.Kafka.Topic)
	default:
		return err
	}
}
