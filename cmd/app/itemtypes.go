package app

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"likectl/cmd/cli"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
	"likectl/tiers"
)

// RenameItemType gives an item type of the store another name. Its number, and so its likes, stay.
func RenameItemType(ctx context.Context, cfg config.Config, from, to string) (err error) {
	if _, err := likes.NewItemTypes(map[string]likes.ItemType{to: 1}); err != nil {
		return asUsage(err)
	}
	if err := RequireStore(cfg); err != nil {
		return err
	}
	cfg.Items.Types = nil // the configuration may have either name
	t, err := openTier(ctx, cfg, tiers.Options{Log: Quiet()}, false)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.Close(context.WithoutCancel(ctx))) }()
	from, to = strings.ToLower(from), strings.ToLower(to) // stores keep names in lower case
	switch stored, err := t.stores.All.ItemTypes(ctx); {
	case err != nil:
		return err
	case stored[from] == 0 || stored[to] != 0:
		return refusef("the store has the item types %v; name one of them, and then an unused name; nothing was changed", slices.Sorted(maps.Keys(stored)))
	default:
		return t.tables()[0].Write(ctx, tables.Batch{Table: tables.ItemTypes, Put: []tables.Row{{N: [9]int64{int64(stored[from])}, Bytes: to}}})
	}
}

// checkTypes returns a configuration error for item types that conflict with the stored ones.
func checkTypes(ctx context.Context, cfg config.Config, known store.ItemTypes, register bool) error {
	types := make(map[string]likes.ItemType, len(cfg.Items.Types))
	for name, n := range cfg.Items.Types {
		types[name] = likes.ItemType(n) //nolint:gosec // validated
	}
	var err error
	if register {
		err = known.RegisterItemTypes(ctx, types)
	} else {
		var registered map[string]likes.ItemType
		if registered, err = known.ItemTypes(ctx); err == nil {
			_, err = store.NewItemTypes(registered, types)
		}
	}
	if errors.Is(err, likes.ErrInvalid) {
		err = cli.Usagef("%w; or, to rename a type and keep its likes, run `likectl schema rename-type OLD NEW`", err)
	}
	return err
}
