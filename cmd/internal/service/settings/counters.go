package settings

import (
	"context"
	"errors"

	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// CheckCounters refuses configured counters that contradict those of the store. If register is set, it
// adds the new ones.
func (d *Databases) CheckCounters(ctx context.Context, register bool) error {
	names, err := d.Config.Counters.Recorded().Check(ctx, d.Tables()[0], register)
	if err == nil {
		d.counters.Store(&names)
	}
	return err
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
func NewCounters(cfg config.Config, known []tables.Row, where string) (added []tables.Row, err error) {
	return cfg.Counters.Recorded().New(known, where)
}

// CheckTypes returns a configuration error for item types that conflict with the stored ones.
func (d *Databases) CheckTypes(ctx context.Context, register bool) (err error) {
	known, types := d.Stores.All, ItemTypes(*d.Config)
	if register {
		err = known.RegisterItemTypes(ctx, types)
	} else {
		var registered map[string]likes.ItemType
		if registered, err = known.ItemTypes(ctx); err == nil {
			_, err = store.NewItemTypes(registered, types)
		}
	}
	if errors.Is(err, likes.ErrInvalid) {
		err = usageerr.Errorf("%w; or, to rename a type and keep its likes, run `likectl schema rename-type OLD NEW`", err)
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
