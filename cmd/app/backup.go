package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"likectl/migrate/backup"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/shard"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
	"likectl/tiers"
)

// backlogPatience is how long a backup waits for a log or spool that does not shrink. It covers the
// takeover of a dead aggregator's partitions.
const backlogPatience = 30 * time.Second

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

// Backups returns what writes a backup. Unless noWait is set it first waits for the log and for this
// machine's spool, so that it includes what they have acknowledged.
func (t *Tier) Backups(cfg config.Config) func(ctx context.Context, w io.Writer, noWait bool) error {
	return func(ctx context.Context, w io.Writer, noWait bool) error { return t.backup(ctx, cfg, w, noWait) }
}

func (t *Tier) backup(ctx context.Context, cfg config.Config, w io.Writer, noWait bool) error {
	catchUp := func(ctx context.Context) (err error) {
		if !noWait {
			if err := t.catchUp(ctx, cfg); err != nil {
				return fmt.Errorf("%w; --no-wait makes a backup without them", err)
			}
		}
		if t.Flush != nil {
			_, err = t.Flush(ctx)
		}
		return err
	}
	return backup.Source{Tier: cfg.Tier, Databases: t.tables(), Registers: t.stores.Registers, Slots: t.settledSlots, CatchUp: catchUp}.Write(ctx, w)
}

func (t *Tier) catchUp(ctx context.Context, cfg config.Config) error {
	embedded, patience := t.shared == nil, backlogPatience
	if embedded && t.stores.Spool == nil {
		patience = 0 // no other process can have the data folder
	}
	if err := backup.Await(ctx, patience, func() (int64, error) { return leftInSpool(ctx, cfg.Data) }); err != nil {
		return fmt.Errorf("acknowledged operations wait in the spool in %s (%w): a server of tier 2 or higher must be running on that folder", cfg.Data, err)
	}
	const unknown = "cannot tell whether acknowledged operations wait in the log: %w"
	if embedded && t.stores.Log == nil {
		if n, err := t.leftInLog(ctx, cfg); err != nil {
			return fmt.Errorf(unknown, err)
		} else if n > 0 {
			return fmt.Errorf("%d acknowledged operations wait in the data folder's log: start `%s` and back up with --admin", n, serveAt(3, cfg))
		}
		return nil
	}
	if !cfg.Needs().Log {
		return nil
	}
	ends, err := t.stores.Ends(ctx)
	if err != nil {
		return fmt.Errorf(unknown, err)
	}
	ledgers := t.Ledgers
	ledgers.Slots = t.stores.Ledgers(cfg.Kafka.Topic).Slots // they may have moved since the tier was opened
	if err := backup.Await(ctx, backlogPatience, func() (int64, error) { return ledgers.Left(ctx, ends) }); err != nil {
		return fmt.Errorf("acknowledged operations wait in the log (%w): a server with the aggregator role must be running", err)
	}
	return nil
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
	t := &Tier{log: Quiet(), local: new(local), side: sideOf(cfg), evenIfClosed: true}
	err := t.open(ctx, cfg, tiers.Options{Log: t.log}, false)
	if err == nil {
		err = refuseRunning(ctx, t.registry())
	}
	if err != nil {
		return nil, backup.Target{}, errors.Join(err, t.Close(context.WithoutCancel(ctx)))
	}
	return t, backup.Target{Databases: t.tables(), Registers: t.stores.Registers, Slots: t.stores.Slots, ItemTypes: t.stores.All, Apply: t.Service.Apply}, nil
}
