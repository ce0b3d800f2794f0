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
func (a *Assembly) Backup(ctx context.Context, noWait bool) (io.ReadCloser, error) {
	return a.stream(ctx, func() backup.Source { return a.BackupSource(ctx, noWait) }), nil
}

// stream writes a backup in the background.
func (a *Assembly) stream(ctx context.Context, source func() backup.Source) io.ReadCloser {
	r, w := io.Pipe()
	a.offline.Go(ctx, "backup", func(context.Context) { _ = w.CloseWithError(source().Write(ctx, w)) })
	return r
}

// BackupSource returns the stores to back up. Unless noWait is set, the backup begins by calling [Assembly.Barrier].
func (a *Assembly) BackupSource(ctx context.Context, noWait bool) backup.Source {
	catchUp := func(ctx context.Context) (err error) {
		if !noWait {
			if err := a.Barrier(ctx); err != nil {
				return fmt.Errorf("%w; --no-wait makes a backup without them", err)
			}
		}
		if a.Flush != nil {
			_, err = a.Flush(ctx)
		}
		return err
	}
	p, profileErr := profile.Read(ctx, a.Tables()[0])
	return backup.Source{
		Tier: a.Config.Tier, Databases: a.Tables(), Registers: a.Stores.Registers, Slots: a.settledSlots,
		IDs: p.IDs, Counters: p.Counters, Policy: p.Policy, Guards: p.Guards, Limit: a.backupLimit(ctx),
		Votes: backup.Votes{Groups: a.Rules().Groups, Log: a.Stores.Log, Flush: a.Flush},
		// profileErr is reported in the backup stream.
		CatchUp: func(ctx context.Context) error { return cmp.Or(profileErr, catchUp(ctx)) },
	}
}

// settledSlots returns the newest slot map that any database has. It fails while slots are being moved.
func (a *Assembly) settledSlots(ctx context.Context) (shard.Map, error) {
	newest := store.SlotMap{Home: a.Stores.Slots}
	for _, db := range a.Postgres {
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
func (a *Assembly) RestoreTarget(ctx context.Context) (backup.Target, error) {
	target := backup.Target{Databases: a.Tables(), Registers: a.Stores.Registers, Slots: a.Stores.Slots, ItemTypes: a.Stores.All, Apply: a.Service.Apply, Reset: a.derived.InDatabases(a.Region()).Reset}
	target.LogOwner = a.leftLogOwner()
	return target, tiermove.RefuseRunning(ctx, a.Registry())
}
