package service

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"likectl/cmd/internal/service/backlogs"
	"likectl/cmd/internal/service/erasure"
	"likectl/cmd/internal/service/settings"
	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/progress/forecast"
	"likectl/pkg/jobs/backup"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/profile"
	"likectl/tiers"
)

// Backups makes and restores the backups of an open tier.
type Backups struct {
	tier         *tiers.Tier
	databases    *settings.Databases
	registry     migrate.Registry
	backlogs     *backlogs.Waiter
	derived      *erasure.Copies
	offline      *lifecycle.Stack
	settledSlots func(context.Context) (shard.Map, error)
	leftLogOwner func() string
}

// Backups returns the maker of the tier's backups.
func (a *Assembly) Backups() Backups {
	return Backups{
		tier: a.Tier, databases: a.Databases, registry: a.Migration.Registry, backlogs: a.backlogs, derived: a.derived,
		offline: &a.offline, settledSlots: a.settledSlots, leftLogOwner: a.leftLogOwner,
	}
}

// Backup returns the stream of a backup, which the caller must check and close.
func (b Backups) Backup(ctx context.Context, noWait bool) (io.ReadCloser, error) {
	return b.stream(ctx, func() backup.Source { return b.Source(ctx, noWait) }), nil
}

// stream writes a backup in the background.
func (b Backups) stream(ctx context.Context, source func() backup.Source) io.ReadCloser {
	r, w := io.Pipe()
	b.offline.Go(ctx, "backup", func(context.Context) { _ = w.CloseWithError(source().Write(ctx, w)) })
	return r
}

// Source returns the stores to back up. Unless noWait is set, the backup begins by calling [Assembly.Barrier].
func (b Backups) Source(ctx context.Context, noWait bool) backup.Source {
	catchUp := func(ctx context.Context) (err error) {
		if !noWait {
			if err := b.backlogs.AwaitAll(ctx); err != nil {
				return fmt.Errorf("%w; --no-wait makes a backup without them", err)
			}
		}
		if b.tier.Flush != nil {
			_, err = b.tier.Flush(ctx)
		}
		return err
	}
	p, profileErr := profile.Read(ctx, b.databases.Tables()[0])
	return backup.Source{
		Tier: b.databases.Config.Tier, Databases: b.databases.Tables(), Registers: b.databases.Stores.Registers, Slots: b.settledSlots,
		IDs: p.IDs, Counters: p.Counters, Policy: p.Policy, Features: p.Features, Guards: p.Guards, Limit: b.limit(ctx),
		Votes: backup.Votes{Groups: b.tier.Rules().Groups, Log: b.databases.Stores.Log, Flush: b.tier.Flush},
		// profileErr is reported in the backup stream.
		CatchUp: func(ctx context.Context) error { return cmp.Or(profileErr, catchUp(ctx)) },
	}
}

// RestoreTarget returns the stores to restore a backup into. It fails if an instance is running on them.
func (b Backups) RestoreTarget(ctx context.Context) (backup.Target, error) {
	target := backup.Target{Databases: b.databases.Tables(), Registers: b.databases.Stores.Registers, Slots: b.databases.Stores.Slots, ItemTypes: b.databases.Stores.All, Apply: b.tier.Service.Apply, Reset: b.derived.InDatabases(b.databases.Region()).Reset}
	target.LogOwner = b.leftLogOwner()
	return target, planner.RefuseRunning(ctx, b.registry)
}

// limit returns the time within which a backup must finish. A receipt promises that no backup has its user after
// erase.backup_retention. From tier 4 on, a backup also needs the votes that are logged while it runs.
func (b Backups) limit(ctx context.Context) forecast.Limit {
	limit := forecast.Limit{
		Time: b.databases.Config.Erase.BackupRetention, Name: "erase.backup_retention",
		Advice: "back up with the databases' own tools instead (docs/backup.md), or raise that retention",
	}
	if b.databases.Stores.Registers == nil || len(b.tier.Rules().Groups) == 0 {
		return limit
	}
	if kept := logRetention(ctx, *b.databases.Config); kept > 0 && kept < limit.Time {
		limit.Time, limit.Name = kept, "the log's retention"
	}
	return limit
}
