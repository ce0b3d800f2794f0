package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"likectl/migrate/tiermove"
	"likectl/pkg/jobs/backup"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/profile"
)

// Backup returns the stream of a backup, which the caller must check and close.
func (t *Tier) Backup(ctx context.Context, noWait bool) (io.ReadCloser, error) {
	return t.stream(ctx, func() backup.Source { return t.BackupSource(ctx, noWait) }), nil
}

// stream writes a backup in the background.
func (t *Tier) stream(ctx context.Context, source func() backup.Source) io.ReadCloser {
	r, w := io.Pipe()
	t.offline.Go(ctx, "backup", func(context.Context) { _ = w.CloseWithError(source().Write(ctx, w)) })
	return r
}

// BackupSource returns the stores to back up. Unless noWait is set, the backup begins by calling [Tier.Barrier].
func (t *Tier) BackupSource(ctx context.Context, noWait bool) backup.Source {
	catchUp := func(ctx context.Context) (err error) {
		if !noWait {
			if err := t.Barrier(ctx); err != nil {
				return fmt.Errorf("%w; --no-wait makes a backup without them", err)
			}
		}
		if t.Flush != nil {
			_, err = t.Flush(ctx)
		}
		return err
	}
	p, profileErr := profile.Read(ctx, t.Tables()[0])
	return backup.Source{
		Tier: t.Config.Tier, Databases: t.Tables(), Registers: t.Stores.Registers, Slots: t.settledSlots,
		IDs: p.IDs, Counters: p.Counters, Policy: p.Policy, Guards: p.Guards, Limit: t.backupLimit(ctx),
		Votes: backup.Votes{Groups: t.Rules().Groups, Log: t.Stores.Log, Flush: t.Flush},
		// profileErr is reported in the backup stream.
		CatchUp: func(ctx context.Context) error { return cmp.Or(profileErr, catchUp(ctx)) },
	}
}

// settledSlots returns the newest slot map that any database has. It fails while slots are being moved.
func (t *Tier) settledSlots(ctx context.Context) (shard.Map, error) {
	newest := store.SlotMap{Home: t.Stores.Slots}
	for _, db := range t.Postgres {
		m, _, err := db.SlotMap(ctx)
		if err != nil {
			return shard.Map{}, err
		}
		if m.Version > newest.Version {
			newest = m
		}
	}
	if settled := newest.In(store.SlotSettled); settled.Len() < shard.Slots {
		return shard.Map{}, errors.New("slots are being moved between databases; wait until `likectl slots list` shows all of them settled")
	}
	return newest.Home, nil
}

// RestoreTarget returns the stores to restore a backup into. It fails if an instance is running on them.
func (t *Tier) RestoreTarget(ctx context.Context) (backup.Target, error) {
	target := backup.Target{Databases: t.Tables(), Registers: t.Stores.Registers, Slots: t.Stores.Slots, ItemTypes: t.Stores.All, Apply: t.Service.Apply, Reset: t.derived.InDatabases(t.Region()).Reset}
	target.LogOwner = t.leftLogOwner()
	return target, tiermove.RefuseRunning(ctx, t.Registry())
}
