package profile

import (
	"context"
	"errors"
	"slices"

	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
	"likectl/pkg/usage"
)

// CheckCounters refuses configured counters that contradict those of the store. If register is set, it
// adds the new ones.
func (d *Databases) CheckCounters(ctx context.Context, register bool) error {
	db := d.Tables()[0]
	stored, err := db.Scan(ctx, tables.CounterTypes, nil, tables.Page)
	if err != nil {
		return err
	}
	added, err := NewCounters(d.Config, stored, "the store")
	if err != nil {
		return err
	}
	names := likes.CounterNames{}
	for _, row := range slices.Concat(stored, added) {
		names[likes.Counter(row.N[0])] = row.Bytes
		likes.DeclareCounter(likes.Counter(row.N[0]), row.Bytes) // this lets logs and error messages name the counter
	}
	d.counters.Store(&names)
	if !register || len(added) == 0 {
		return nil
	}
	return db.Write(ctx, tables.Batch{Table: tables.CounterTypes, Put: added})
}

// Counters returns the service's counters, including stored counters that are no longer configured.
func (d *Databases) Counters() likes.CounterNames {
	if names := d.counters.Load(); names != nil {
		return *names
	}
	return d.Config.Counters.Names() // the stored counters have not been read yet
}

// NewCounters returns the configured counters that a store or backup does not have yet, including renamed ones. It
// rejects counters that conflict with stored ones.
func NewCounters(cfg config.Config, stored []tables.Row, where string) (added []tables.Row, err error) {
	for name, c := range cfg.Counters {
		row := tables.Row{N: [9]int64{int64(c.Stored())}, Bytes: name}
		for _, other := range stored {
			switch was := likes.Counter(other.N[0]); {
			case other == row, was == c.Stored() && likes.FoldCounterName(other.Bytes) == likes.FoldCounterName(c.RenamedFrom):
			case was == c.Stored():
				return nil, usage.Errorf("counters.%s contradicts %s, where the id %d is %s; nothing was changed; "+
					"to rename that counter add renamed_from: %[4]q, and give a new counter an id that was never used", name, where, c.ID, other.Bytes)
			case other.Bytes == name, was.ID() == c.ID:
				return nil, usage.Errorf("counters.%s contradicts %s, where %s is a %s with the id %d; nothing was changed; "+
					"keep a counter's id and kind, and give a new one a name and an id that were never used",
					name, where, other.Bytes, map[bool]string{true: "set", false: "tally"}[was.IsSet()], was.ID())
			}
		}
		if c.Stored().IsConfigured() && !slices.Contains(stored, row) {
			added = append(added, row)
		}
	}
	return added, nil
}

// CheckTypes returns a configuration error for item types that conflict with the stored ones.
func (d *Databases) CheckTypes(ctx context.Context, register bool) (err error) {
	known, types := d.Stores.All, ItemTypes(d.Config)
	if register {
		err = known.RegisterItemTypes(ctx, types)
	} else {
		var registered map[string]likes.ItemType
		if registered, err = known.ItemTypes(ctx); err == nil {
			_, err = store.NewItemTypes(registered, types)
		}
	}
	if errors.Is(err, likes.ErrInvalid) {
		err = usage.Errorf("%w; or, to rename a type and keep its likes, run `likectl schema rename-type OLD NEW`", err)
	}
	return err
}

// ItemTypes returns the configured item types by name.
func ItemTypes(cfg config.Config) map[string]likes.ItemType {
	types := map[string]likes.ItemType{}
	for name, n := range cfg.Items.Types {
		types[name] = likes.ItemType(n) //nolint:gosec // the configuration has validated the range
	}
	return types
}
