package installation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"likectl/migrate"
	"likectl/pkg/config"
	"likectl/pkg/doctor"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/sqlstore"
	"likectl/pkg/store/tables"
	"likectl/pkg/usage"
)

// Two stores on one topic would apply each other's likes. Only the newcomer is refused, so that it cannot shut out
// the store that had the topic first.

const topicClaimNote = "topic claim"

// topicClaim says how a store has come by its topic.
type topicClaim struct {
	// Inherited is set if the applied offsets are from before the store got a new identity.
	Inherited bool `json:"inherited,omitzero"`
	// Adopted is a topic that the operator has taken over from another store.
	Adopted   string    `json:"adopted,omitempty"`
	AdoptedAt time.Time `json:"adopted_at,omitzero"`
}

func (c topicClaim) save(ctx context.Context, db tables.Store) error {
	text, _ := json.Marshal(c) // plain data
	return db.SetNote(ctx, topicClaimNote, string(text))
}

// topicUser is a store in its relation to one topic.
type topicUser struct {
	identity  string
	newcomer  bool
	adoptedAt time.Time // earlier records of other stores are expected
}

// firstDatabase is the database that has a store's notes.
type firstDatabase interface {
	Progress(ctx context.Context, topic string) ([]store.Progress, error)
	Tables() tables.Store
}

func readTopicUser(ctx context.Context, db firstDatabase, id, topic string) (topicUser, error) {
	user := topicUser{identity: id}
	text, err := db.Tables().Note(ctx, topicClaimNote)
	if err != nil {
		return user, err
	}
	var claim topicClaim
	_ = json.Unmarshal([]byte(text), &claim) // most stores have none
	if claim.Adopted == topic {
		user.adoptedAt = claim.AdoptedAt
		return user, nil
	}
	progress, err := db.Progress(ctx, topic)
	hasApplied := slices.ContainsFunc(progress, func(p store.Progress) bool { return p.Next > 0 })
	user.newcomer = claim.Inherited || !hasApplied
	return user, err
}

func (t *Tier) topicUser(ctx context.Context) (topicUser, error) {
	if t.Identity() == "" || !t.Stores.Answered() || len(t.Config.Kafka.Addrs) == 0 {
		return topicUser{}, nil
	}
	return readTopicUser(ctx, sqlstore.Of(t.Stores.Databases[0]), t.Identity(), t.Config.Kafka.Topic)
}

// foreignRecords describes the newest records of another store. It returns "" if there are none.
func (u topicUser) foreignRecords(ctx context.Context, log kafka.WrittenTopic) (string, error) {
	writers, err := log.Writers(ctx)
	for id, at := range writers {
		if id != u.identity && at.After(u.adoptedAt) {
			return fmt.Sprintf("%v has records of store %s from %s, and this is store %s", log, id, at.UTC().Format(time.RFC3339), u.identity), nil
		}
	}
	return "", err
}

const sharedTopicAdvice = "give each store its own kafka.topic and kafka.dead_letter_topic (docs/backup.md#a-staging-copy); " +
	"if the other store has left the topic for good, run `likectl schema identity --adopt-topic` on this one"

// admit implements [kafka.Config.Admit].
func (u topicUser) admit(ctx context.Context, log kafka.WrittenTopic) error {
	if !u.newcomer {
		return nil
	}
	found, err := u.foreignRecords(ctx, log)
	if found != "" {
		return usage.Errorf("%s; each would count the other's likes; nothing was appended or applied; %s", found, sharedTopicAdvice)
	}
	return err
}

// check is admit with a connection of its own.
func (u topicUser) check(ctx context.Context, c kafka.Config) error {
	if !u.newcomer {
		return nil
	}
	return withTopic(ctx, c, func(log *kafka.Log) error { return u.admit(ctx, log) })
}

// withTopic opens a topic for one task. It does nothing if the topic cannot be opened, which its other users report.
func withTopic(ctx context.Context, c kafka.Config, do func(*kafka.Log) error) error {
	if log, err := kafka.Open(ctx, c); err == nil {
		return errors.Join(do(log), log.Close())
	}
	return nil
}

// confirmTopic is for a tier that has opened its log while the first database was down.
func (t *Tier) confirmTopic(ctx context.Context) error {
	if !t.Config.Needs().Log {
		return nil
	}
	if err := t.identify(ctx); err != nil {
		return err
	}
	user, err := t.topicUser(ctx)
	if err != nil {
		return err
	}
	if err := user.check(ctx, t.Config.Kafka.Store()); errors.Is(err, likes.ErrInvalid) {
		return err
	}
	return nil
}

// AdoptTopic lets the configured store use its topic although that has records of another store.
func AdoptTopic(ctx context.Context, cfg config.Config) error {
	if !cfg.Needs().Log {
		return usage.Errorf("tier %d has no topic; nothing was changed; give the service's configuration with -c", cfg.Tier)
	}
	return withDatabases(ctx, cfg, Options{}, func(t *Tier) error {
		return topicClaim{Adopted: cfg.Kafka.Topic, AdoptedAt: time.Now().UTC()}.save(ctx, t.Tables()[0])
	})
}

// DiagnoseTopics reports records that the wrong store may apply, or none. Other checks report a backend that cannot be read.
func DiagnoseTopics(ctx context.Context, cfg config.Config) (findings []doctor.Finding) {
	if !cfg.Needs().Log || len(cfg.Kafka.Addrs) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	_ = peek(ctx, cfg, func(_ migrate.Registry, all []peeked) error {
		id, err := peekIdentity(ctx, cfg, all[0])
		if err != nil || id == "" {
			return err
		}
		user, err := readTopicUser(ctx, all[0], id, cfg.Kafka.Topic)
		if err != nil {
			return err
		}
		first, _ := all[0].(*postgres.Store)
		findings = append(user.findings(ctx, cfg.Kafka), lostTopics(ctx, cfg, first)...)
		return nil
	})
	return findings
}

func (u topicUser) findings(ctx context.Context, k config.Kafka) (all []doctor.Finding) {
	report := func(topic string, state doctor.State, means string) {
		c := k.Store()
		c.Topic = topic
		_ = withTopic(ctx, c, func(log *kafka.Log) error {
			found, err := u.foreignRecords(ctx, log)
			if found != "" {
				all = append(all, doctor.Finding{Check: "kafka topic owner", State: state, Found: found, Means: means, Do: sharedTopicAdvice})
			}
			return err
		})
	}
	if u.newcomer {
		report(k.Topic, doctor.Fail, "the service does not start")
	} else {
		report(k.Topic, doctor.Warn, "each store counts the other's likes and unlikes")
	}
	report(k.DeadLetterTopic, doctor.Warn, "`likectl dlq replay` would apply the other store's dead letters")
	return all
}
