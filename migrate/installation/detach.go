package installation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"likectl/migrate"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/identity"
	"likectl/pkg/placement"
	"likectl/pkg/retry"
	"likectl/pkg/store"
	"likectl/pkg/usage"
)

// RenewIdentity gives the configured store a new identity. No server may be running on it. A store on Postgres also
// forgets its original's instances and files, and at tier 3 takes the configured topic if that is empty.
func RenewIdentity(ctx context.Context, cfg config.Config) error {
	if cfg.Postgres.DSN != "" {
		return withDatabases(ctx, cfg, Options{anyTopic: true}, func(t *Tier) error { return t.detach(ctx) })
	}
	t, err := OpenTier(ctx, cfg, Options{anyWriter: true})
	if err != nil {
		return err
	}
	err = t.awaitSilence(ctx)
	if err == nil {
		err = t.renewIdentity(ctx)
	}
	return errors.Join(err, t.Close(context.WithoutCancel(ctx)))
}

// withDatabases opens exactly the configured databases for one task. It follows no migration.
func withDatabases(ctx context.Context, cfg config.Config, o Options, do func(*Tier) error) error {
	if err := RequireStore(cfg); err != nil {
		return err
	}
	t := newTier(cfg, o)
	err := t.openDatabases(ctx)
	if err == nil {
		err = do(t)
	}
	return errors.Join(err, t.Close(context.WithoutCancel(ctx)))
}

func (t *Tier) renewIdentity(ctx context.Context) error {
	claim := topicClaim{Inherited: true}
	if err := claim.save(ctx, t.Tables()[0]); err != nil {
		return err
	}
	return identity.Renew(ctx, t.Tables()[0])
}

// detach cuts a copy's ties to its original. It can be repeated after a failure.
func (t *Tier) detach(ctx context.Context) error {
	if err := t.checkDetachable(ctx); err != nil {
		return err
	}
	if err := t.awaitSilence(ctx); err != nil {
		return err
	}
	topic, err := t.topicToBind(ctx)
	if err != nil {
		return err
	}
	if topic != "" {
		if err := t.refuseLeased(ctx); err != nil {
			return err
		}
	}
	if err := t.renewIdentity(ctx); err != nil {
		return err
	}
	if err := migrate.ForgetOriginal(ctx, t.shared, topic); err != nil {
		return err
	}
	if topic != "" {
		return t.bindEmptyTopic(ctx)
	}
	return t.warnKeptTopic(ctx)
}

// checkDetachable loads t.Record, and refuses a store that still needs the files in it.
func (t *Tier) checkDetachable(ctx context.Context) (err error) {
	t.Record, err = migrate.Load(ctx, t.shared)
	if err != nil {
		return err
	}
	r := &t.Record
	if r.Active() {
		return usage.Errorf("%s: a migration is under way; nothing was changed; end it in the original, and copy the database again", t.StoreName())
	}
	if err := refuseClosed(ctx, r, t.Tables()[0]); err != nil {
		return err
	}
	if r.Exists() && (t.Config.Needs().Log || r.Open()[0].Needs().Log) {
		if side := sides.Open(t.Config, r)[0]; side.Tier != t.Config.Tier {
			return usage.Errorf("%s has been migrated to %v; nothing was changed; give its own configuration for that tier with -c", t.StoreName(), side)
		}
	}
	if _, err := placement.Check(ctx, t.Config, t.shared, t.shared, false); err != nil {
		return usage.Mark(err)
	}
	return t.CheckRegions(ctx, false)
}

// awaitSilence fails if a server is running on the store. A fresh copy has recent heartbeats of its original's servers,
// so it waits until they expire or a new one arrives.
func (t *Tier) awaitSilence(ctx context.Context) error {
	silent := map[string]time.Duration{}
	for {
		running := sides.RefuseRunning(ctx, t.Registry())
		if running == nil {
			return nil
		}
		peers, err := t.Registry().Peers(ctx, time.Minute)
		if err != nil {
			return err
		}
		for _, p := range peers {
			before, seen := silent[p.Name]
			if seen && p.Silent <= before {
				return usage.Mark(fmt.Errorf("%s: %w; nothing was changed", t.StoreName(), running))
			}
			silent[p.Name] = p.Silent
		}
		if err := retry.Sleep(ctx, 250*time.Millisecond); err != nil {
			return err
		}
	}
}

// topicToBind returns the configured topic of tier 3 if it has never had a record, or "" if the store keeps its topic.
func (t *Tier) topicToBind(ctx context.Context) (string, error) {
	if needs := t.Config.Needs(); !needs.Log || needs.Registers {
		return "", nil
	}
	known, err := t.shared.Topics(ctx)
	if err != nil || len(known) == 0 {
		return "", err
	}
	topic := t.Config.Kafka.Topic
	ends, err := sides.TopicEnds(ctx, t.Config.Kafka.Store())
	used := slices.ContainsFunc(ends, func(b store.LogBounds) bool { return b.End > 0 })
	switch {
	case errors.Is(err, sides.ErrNoTopic), err == nil && !used:
		return topic, nil
	case slices.Contains(known, topic):
		return "", nil
	case err != nil:
		return "", usage.Mark(fmt.Errorf("cannot tell whether topic %s is empty; nothing was changed: %w", topic, err))
	default:
		return "", usage.Errorf("topic %s is not empty, and this store has never used it; nothing was changed; set kafka.topic to a new name", topic)
	}
}

// refuseLeased protects the offsets of a database that the configuration still shares with the original.
func (t *Tier) refuseLeased(ctx context.Context) error {
	for _, db := range t.Postgres[1:] { // awaitSilence has covered the first
		leased, err := db.HasAggregators(ctx)
		if err != nil {
			return err
		}
		if leased {
			return usage.Errorf("an aggregator is running on %v; nothing was changed; name only the copy's databases in postgres.clusters", db)
		}
	}
	return nil
}

func (t *Tier) bindEmptyTopic(ctx context.Context) error {
	for _, db := range t.Postgres {
		if err := db.ReplaceTopics(ctx, t.Config.Kafka.Topic); err != nil {
			return err
		}
	}
	return topicClaim{}.save(ctx, t.Tables()[0])
}

// warnKeptTopic is the only protection while the original runs a release that does not mark its records.
func (t *Tier) warnKeptTopic(ctx context.Context) error {
	p, err := t.Profile(ctx)
	if config.NeedsOf(p.Tier).Log {
		t.log.Warn("the store keeps its topic; if its original uses that too, start no server, and follow docs/backup.md#a-staging-copy", "topic", p.Topic)
	}
	return err
}
