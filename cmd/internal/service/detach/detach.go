// Package detach turns a copy of a store into a store of its own.
package detach

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"likectl/cmd/internal/service/backends"
	"likectl/cmd/internal/service/settings"
	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/base/retry"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/postgres"
	"likectl/pkg/store/servable"
	"likectl/tiers"
)

// Store is the copy. No server may be running on it.
type Store struct {
	*settings.Databases
	// Postgres is empty for an embedded store, which needs only [Store.Renew].
	Postgres []*postgres.Store
	Registry migrate.Registry
	// Name is for messages.
	Name string
	Log  *slog.Logger
}

// Renew gives the store a new identity.
func (s Store) Renew(ctx context.Context) error {
	if err := s.awaitSilence(ctx); err != nil {
		return err
	}
	return s.renewIdentity(ctx)
}

// Detach cuts a copy's ties to its original. It can be repeated after a failure.
func (s Store) Detach(ctx context.Context) error {
	if err := s.checkDetachable(ctx); err != nil {
		return err
	}
	if err := s.awaitSilence(ctx); err != nil {
		return err
	}
	topic, err := s.topicToBind(ctx)
	if err != nil {
		return err
	}
	if topic != "" {
		if err := s.refuseLeased(ctx); err != nil {
			return err
		}
	}
	if err := s.renewIdentity(ctx); err != nil {
		return err
	}
	if err := migrate.ForgetOriginal(ctx, s.Postgres[0], topic); err != nil {
		return err
	}
	if topic != "" {
		return s.bindEmptyTopic(ctx)
	}
	return s.warnKeptTopic(ctx)
}

func (s Store) renewIdentity(ctx context.Context) error {
	claim := backends.TopicClaim{Inherited: true}
	if err := claim.Save(ctx, s.Tables()[0]); err != nil {
		return err
	}
	return datadir.RenewIdentity(ctx, s.Tables()[0])
}

// checkDetachable refuses a store that still needs the files in its migration record.
func (s Store) checkDetachable(ctx context.Context) error {
	record, err := migrate.Load(ctx, s.Postgres[0])
	if err != nil {
		return err
	}
	r := &record
	if r.Active() {
		return usageerr.Errorf("%s: a migration is under way; nothing was changed; end it in the original, and copy the database again", s.Name)
	}
	if err := servable.Check(ctx, servable.Store{Tables: s.Tables()[0]}, servable.Process{Moves: r.MovesStores()}); err != nil {
		return err
	}
	if r.Exists() && (s.Config.Needs().Log || r.Open()[0].Needs().Log) {
		if side := planner.OpenSides(*s.Config, r)[0]; side.Tier != s.Config.Tier {
			return usageerr.Errorf("%s has been migrated to %v; nothing was changed; give its own configuration for that tier with -c", s.Name, side)
		}
	}
	if _, err := tiers.CheckPlacement(ctx, *s.Config, s.Postgres[0], s.Postgres[0], false); err != nil {
		return usageerr.Mark(err)
	}
	return s.CheckRegions(ctx, false)
}

// awaitSilence fails if a server is running on the store. A fresh copy has recent heartbeats of its original's servers,
// so it waits until they expire or a new one arrives.
func (s Store) awaitSilence(ctx context.Context) error {
	silent := map[string]time.Duration{}
	for {
		running := planner.RefuseRunning(ctx, s.Registry)
		if running == nil {
			return nil
		}
		peers, err := s.Registry.Peers(ctx, time.Minute)
		if err != nil {
			return err
		}
		for _, p := range peers {
			before, seen := silent[p.Name]
			if seen && p.Silent <= before {
				return usageerr.Mark(fmt.Errorf("%s: %w; nothing was changed", s.Name, running))
			}
			silent[p.Name] = p.Silent
		}
		if err := retry.Sleep(ctx, 250*time.Millisecond); err != nil {
			return err
		}
	}
}

// topicToBind returns the configured topic of tier 3 if it has never had a record, or "" if the store keeps its topic.
func (s Store) topicToBind(ctx context.Context) (string, error) {
	if needs := s.Config.Needs(); !needs.Log || needs.Registers {
		return "", nil
	}
	known, err := s.Postgres[0].Topics(ctx)
	if err != nil || len(known) == 0 {
		return "", err
	}
	topic := s.Config.Kafka.Topic
	ends, err := planner.TopicEnds(ctx, s.Config.Kafka.Store())
	used := slices.ContainsFunc(ends, func(b store.LogBounds) bool { return b.End > 0 })
	switch {
	case errors.Is(err, planner.ErrNoTopic), err == nil && !used:
		return topic, nil
	case slices.Contains(known, topic):
		return "", nil
	case err != nil:
		return "", usageerr.Mark(fmt.Errorf("cannot tell whether topic %s is empty; nothing was changed: %w", topic, err))
	default:
		return "", usageerr.Errorf("topic %s is not empty, and this store has never used it; nothing was changed; set kafka.topic to a new name", topic)
	}
}

// refuseLeased protects the offsets of a database that the configuration still shares with the original.
func (s Store) refuseLeased(ctx context.Context) error {
	for _, db := range s.Postgres[1:] { // awaitSilence has covered the first
		leased, err := db.HasAggregators(ctx)
		if err != nil {
			return err
		}
		if leased {
			return usageerr.Errorf("an aggregator is running on %v; nothing was changed; name only the copy's databases in postgres.clusters", db)
		}
	}
	return nil
}

func (s Store) bindEmptyTopic(ctx context.Context) error {
	for _, db := range s.Postgres {
		if err := db.ReplaceTopics(ctx, s.Config.Kafka.Topic); err != nil {
			return err
		}
	}
	return backends.TopicClaim{}.Save(ctx, s.Tables()[0])
}

// warnKeptTopic is the only protection while the original runs a release that does not mark its records.
func (s Store) warnKeptTopic(ctx context.Context) error {
	p, err := s.Profile(ctx)
	if config.NeedsOf(p.Tier).Log {
		s.Log.Warn("the store keeps its topic; if its original uses that too, start no server, and follow docs/backup.md#a-staging-copy", "topic", p.Topic)
	}
	return err
}
