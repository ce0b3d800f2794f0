package service

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/sqlstore/tables"
)

// RenameType renames an item type in the store. The type keeps its number, and therefore its likes. It first
// calls opened with the store's name.
func RenameType(ctx context.Context, cfg config.Config, from, to string, opened func(store string)) (err error) {
	if _, err := likes.NewItemTypes(map[string]likes.ItemType{to: 1}); err != nil {
		return usageerr.Mark(err)
	}
	cfg.Items.Types = nil // ignore the configured types, which may use the old or the new name
	a, err := Assemble(ctx, cfg, Options{KeepBacklog: true})
	if errors.As(err, new(*datadir.LockedError)) {
		return fmt.Errorf("the data folder %s is in use, and nothing was renamed; stop its server, run this again, and start it with the new name", cfg.Data)
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, a.Close(context.WithoutCancel(ctx))) }()
	opened(a.StoreName())
	from, to = strings.ToLower(from), strings.ToLower(to) // stores keep names in lower case
	switch stored, err := a.Stores.All.ItemTypes(ctx); {
	case err != nil:
		return err
	case stored[from] == 0 || stored[to] != 0:
		return usageerr.Errorf("the store has the item types %v; name one of them, and then an unused name; nothing was changed", slices.Sorted(maps.Keys(stored)))
	default:
		return a.Databases.Tables()[0].Write(ctx, tables.Batch{Table: tables.ItemTypes, Put: []tables.Row{{N: [9]int64{int64(stored[from])}, Bytes: to}}})
	}
}

// Types returns the configured item types with the service's counters.
func (a *Assembly) Types() likes.ItemTypes {
	types, _ := a.Config.ItemTypes() // the types were validated on loading
	types.Counters = a.Databases.Counters()
	return types
}
