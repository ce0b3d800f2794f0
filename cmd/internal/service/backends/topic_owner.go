package backends

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/config/doctor"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/sqlstore/tables"
)

// This file relates a store to its Kafka topics: which store owns a topic, and which topics a database has left.

// Two stores on one topic would apply each other's likes. Only the newcomer is refused, so that it cannot shut out
// the store that had the topic first.

const claimNote = "topic claim"

// TopicClaim says how a store has come by its topic.
type TopicClaim struct {
	// Inherited is set if the applied offsets are from before the store got a new identity.
	Inherited bool `json:"inherited,omitzero"`
	// Adopted is a topic that the operator has taken over from another store.
	Adopted   string    `json:"adopted,omitempty"`
	AdoptedAt time.Time `json:"adopted_at,omitzero"`
}

// Save stores the claim in a store's first database.
func (c TopicClaim) Save(ctx context.Context, db tables.Store) error {
	text, _ := json.Marshal(c) // plain data
	return db.SetNote(ctx, claimNote, string(text))
}

// TopicUser is a store in its relation to one topic.
type TopicUser struct {
	identity  string
	newcomer  bool
	adoptedAt time.Time // earlier records of other stores are expected
}

// firstDatabase is the database that has a store's notes.
type firstDatabase interface {
	Progress(ctx context.Context, topic string) ([]store.Progress, error)
	Tables() tables.Store
}

// ReadTopicUser reads how the store with the given identity relates to a topic.
func ReadTopicUser(ctx context.Context, db firstDatabase, id, topic string) (TopicUser, error) {
	user := TopicUser{identity: id}
	text, err := db.Tables().Note(ctx, claimNote)
	if err != nil {
		return user, err
	}
	var claim TopicClaim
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

// foreignRecords describes the newest records of another store. It returns "" if there are none.
func (u TopicUser) foreignRecords(ctx context.Context, log kafka.WrittenTopic) (string, error) {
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

// Admit implements [kafka.Config.Admit].
func (u TopicUser) Admit(ctx context.Context, log kafka.WrittenTopic) error {
	if !u.newcomer {
		return nil
	}
	found, err := u.foreignRecords(ctx, log)
	if found != "" {
		return usageerr.Errorf("%s; each would count the other's likes; nothing was appended or applied; %s", found, sharedTopicAdvice)
	}
	return err
}

// Check is Admit with a connection of its own.
func (u TopicUser) Check(ctx context.Context, c kafka.Config) error {
	if !u.newcomer {
		return nil
	}
	return withTopic(ctx, c, func(log *kafka.Log) error { return u.Admit(ctx, log) })
}

// CheckDeadLetters fails if a replay would apply the dead letters of another store, whichever had the topic first.
func (u TopicUser) CheckDeadLetters(ctx context.Context, k config.Kafka) error {
	c := k.Store()
	c.Topic = k.DeadLetterTopic
	u.newcomer = true
	return u.Check(ctx, c)
}

// withTopic opens a topic for one task. It does nothing if the topic cannot be opened, which its other users report.
func withTopic(ctx context.Context, c kafka.Config, do func(*kafka.Log) error) error {
	if log, err := kafka.Open(ctx, c); err == nil {
		return errors.Join(do(log), log.Close())
	}
	return nil
}

// Findings reports records of other stores in the log and among the dead letters.
func (u TopicUser) Findings(ctx context.Context, k config.Kafka) (all []doctor.Finding) {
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
	report(k.DeadLetterTopic, doctor.Warn, "`likectl dlq replay` is refused")
	return all
}
