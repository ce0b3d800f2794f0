package backends

import (
	"context"
	"slices"
	"time"

	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/config/doctor"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
)

// If a failover loses a whole migration of tier 3, instances of earlier releases go on with the new topic. The database
// then has offsets for both, and nobody applies the rest of the old one.

// appliedNote names the note which says that a command has applied a closed topic. Such a command moves no offsets.
func appliedNote(topic string) string { return "applied topic " + topic }

// LostTopics reports the topics with unapplied records that the migration record does not account for. Other checks report
// a backend that cannot be read.
func LostTopics(ctx context.Context, cfg config.Config, first *postgres.Store) (findings []doctor.Finding) {
	if first == nil || !cfg.Needs().Log || cfg.Needs().Registers {
		return nil
	}
	r, err := migrate.Load(ctx, first)
	if err != nil || r.Active() {
		return nil
	}
	topics, _ := first.Topics(ctx)
	if !slices.Contains(topics, cfg.Kafka.Topic) || slices.Contains(r.Retired, cfg.Kafka.Topic) { // not the service's configuration
		return nil
	}
	for _, topic := range topics {
		if topic == cfg.Kafka.Topic || slices.Contains(r.Retired, topic) || !hasUnapplied(ctx, cfg, first, topic) {
			continue
		}
		findings = append(findings, doctor.Finding{
			Check: "kafka topic " + topic, State: doctor.Fail,
			Found: "the database has applied only a part of topic " + topic + ", and has no record of a migration from it",
			Means: "the service does not start; the missing likes are lost when the topic's retention ends",
			Do:    "run `" + planner.Command("likectl reconcile --from-log --closed-topic "+topic, cfg) + "`",
		})
	}
	return findings
}

func hasUnapplied(ctx context.Context, cfg config.Config, db *postgres.Store, topic string) bool {
	applied, err := db.Tables().Note(ctx, appliedNote(topic))
	if err != nil || applied != "" {
		return false
	}
	c := cfg.Kafka.Store()
	c.Topic = topic
	ends, _ := planner.TopicEnds(ctx, c)
	progress, _ := db.Progress(ctx, topic)
	return slices.ContainsFunc(progress, func(p store.Progress) bool {
		return p.Partition < len(ends) && ends[p.Partition].End > max(p.Next, ends[p.Partition].First)
	})
}

// RefuseLostTopics returns the first finding of [LostTopics] as a usage error. On SQLite, first is nil.
func RefuseLostTopics(ctx context.Context, cfg config.Config, first *postgres.Store) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	lost := LostTopics(ctx, cfg, first)
	if len(lost) == 0 {
		return nil
	}
	return usageerr.Errorf("%s, so acknowledged likes are missing; nothing was changed; %s", lost[0].Found, lost[0].Do)
}
