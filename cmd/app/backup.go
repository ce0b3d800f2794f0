package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"likectl/migrate/backup"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/shard"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
	"likectl/tiers"
)

// tables returns the databases as plain rows.
func (t *Tier) tables() []tables.Store {
	all := make([]tables.Store, 0, len(t.stores.Databases))
	for _, db := range t.stores.Databases {
		all = append(all, db.(interface{ Tables() tables.Store }).Tables()) //nolint:forcetypeassert // both SQL stores have it
	}
	return all
}

// refuseClosed refuses a store that is half restored, or that a migration fills or has left.
func (t *Tier) refuseClosed(ctx context.Context) error {
	if t.evenIfClosed || t.placed || t.record.Active() && t.record.Exclusive() { // the migration opens it
		return nil
	}
	why, err := t.tables()[0].Note(ctx, tables.Closed)
	if why != "" {
		return asUsage(likes.Errorf(likes.ErrInvalid, "%s", why))
	}
	return err
}

// Backup writes a backup. Unless noWait is set it first waits at the [Tier.Barrier].
func (t *Tier) Backup(ctx context.Context, w io.Writer, noWait bool) error {
	return t.backupSource(ctx, noWait).Write(ctx, w)
}

func (t *Tier) backupSource(ctx context.Context, noWait bool) backup.Source {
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
	p, profileErr := readProfile(ctx, t.tables()[0])
	return backup.Source{
		Tier: t.cfg.Tier, Databases: t.tables(), Registers: t.stores.Registers, Slots: t.settledSlots, IDs: p.IDs,
		Votes:   backup.Votes{Groups: t.Rules().Groups, Log: t.stores.Log, Flush: t.Flush},
		CatchUp: func(ctx context.Context) error { return cmp.Or(profileErr, catchUp(ctx)) }, // the stream reports it
	}
}

// RecordIDs records the kinds of ids and their normal forms.
func (t *Tier) RecordIDs(ctx context.Context, text ids.Text) error {
	return t.editProfile(ctx, func(p *profile) { p.IDs = text })
}

// settledSlots returns the newest map that any database has.
func (t *Tier) settledSlots(ctx context.Context) (shard.Map, error) {
	newest := store.SlotMap{Home: t.stores.Slots}
	for _, db := range t.stores.Databases {
		maps, ok := db.(store.SlotMaps)
		if !ok {
			continue
		}
		m, _, err := maps.SlotMap(ctx)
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

// OpenForRestore opens a store to restore a backup into. An embedded one may be new.
func OpenForRestore(ctx context.Context, cfg config.Config) (*Tier, backup.Target, error) {
	t := &Tier{log: Quiet(), local: new(local), side: sides.Of(cfg), evenIfClosed: true}
	err := t.open(ctx, cfg, tiers.Options{Log: t.log}, false)
	if err == nil {
		err = sides.RefuseRunning(ctx, t.registry())
	}
	if err != nil {
		return nil, backup.Target{}, errors.Join(err, t.Close(context.WithoutCancel(ctx)))
	}
	return t, backup.Target{Databases: t.tables(), Registers: t.stores.Registers, Slots: t.stores.Slots, ItemTypes: t.stores.All, Apply: t.Service.Apply, Reset: t.newFeed().Remove}, nil
}
