package app

import (
	"context"
	"errors"

	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/itemmerge"
	"likectl/pkg/likes"
)

// Items are those of a store that a command works on, here or in a server.
type Items struct {
	Types likes.ItemTypes
	IDs   ids.Codec
	Merge func(context.Context, itemmerge.Request) ([]itemmerge.Moved, error)
}

// WithItems opens the store that the configuration names, or asks the running server at a URL,
// for as long as do takes.
func WithItems(ctx context.Context, cfg config.Config, admin string, do func(Items) error) (err error) {
	var items Items
	if admin != "" {
		client, types, err := AskServer(ctx, cfg, admin)
		if err != nil {
			return err
		}
		defer client.Close()
		if items.IDs, err = client.IDs(ctx); err != nil {
			return err
		}
		items.Types, items.Merge = types, client.MergeItems
		return do(items)
	}
	tier, err := OpenExisting(ctx, cfg)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, tier.Close(context.WithoutCancel(ctx))) }()
	if items.Types, err = cfg.ItemTypes(); err != nil {
		return err
	}
	if items.IDs, err = tier.IDs(ctx); err != nil {
		return err
	}
	items.Merge = tier.MergeItems
	return do(items)
}
