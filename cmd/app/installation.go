package app

import (
	"context"
	"errors"
	"io"
	"strings"

	"likectl/pkg/adminapi"
	"likectl/pkg/config"
	"likectl/pkg/erase"
	"likectl/pkg/hot"
	"likectl/pkg/ids"
	"likectl/pkg/itemmerge"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Installation is the service that a command works on, through a server or on its stores.
type Installation struct {
	Access
	// Name says in a few words where it is.
	Name     string
	Types    likes.ItemTypes
	Walker   store.Walker
	Transfer store.Transfer
	// Shards is nil for stores below tier 4.
	Shards hot.Shards
}

// Access is the work that both a server and a command's own process can do.
type Access interface {
	// Barrier is [Tier.Barrier].
	Barrier(context.Context) error
	IDs(context.Context) (ids.Codec, error)
	Registry(context.Context) (erase.Registry, error)
	MergeItems(context.Context, itemmerge.Request) ([]itemmerge.Moved, error)
	// Backup returns the stream of a backup, which the caller must check and close.
	Backup(ctx context.Context, noWait bool) (io.ReadCloser, error)
	Close(context.Context) error
}

// OpenInstallation connects to the admin listener at a URL, or without one opens the stores.
func OpenInstallation(ctx context.Context, cfg config.Config, admin string) (*Installation, error) {
	if admin != "" {
		c, types, err := AskServer(ctx, cfg, admin)
		if err != nil {
			return nil, err
		}
		return &Installation{remote{c}, "the server at " + admin, types, c, c, c}, nil
	}
	types, err := cfg.ItemTypes()
	if err != nil {
		return nil, err
	}
	t, err := OpenExisting(ctx, cfg)
	if err != nil {
		return nil, err
	}
	types.Counters = t.Counters()
	return &Installation{direct{t}, t.Backend, types, t.Walker, t.Transfer(), t.Shards}, nil
}

// With opens an installation for as long as do takes.
func With(ctx context.Context, cfg config.Config, admin string, do func(*Installation) error) error {
	in, err := OpenInstallation(ctx, cfg, admin)
	if err != nil {
		return err
	}
	return errors.Join(do(in), in.Close(context.WithoutCancel(ctx)))
}

// Item returns the item that is written as TYPE:ID.
func (in *Installation) Item(ctx context.Context, mode ids.Mode, text string) (item likes.Item, err error) {
	name, id, _ := strings.Cut(text, ":")
	t, known := in.Types.Type(name)
	if !known || id == "" {
		return item, refusef("%q is not an item: want TYPE:ID with one of the types %s", text, strings.Join(in.Types.Names(), ", "))
	}
	codec, err := in.IDs(ctx)
	if item.Type = t; err == nil {
		item.ID, err = Key(ctx, codec, ids.Items, mode, item.ID, id)
	}
	return item, err
}

type remote struct{ *adminapi.Client }

func (r remote) Registry(context.Context) (erase.Registry, error) { return r.Client, nil }
func (r remote) Close(context.Context) error                      { r.Client.Close(); return nil }

type direct struct{ *Tier }

func (d direct) Registry(ctx context.Context) (erase.Registry, error) {
	if err := d.requireSecret(ctx, d.cfg); err != nil {
		return nil, err
	}
	return d.Receipts(d.cfg)
}

func (d direct) Backup(ctx context.Context, noWait bool) (io.ReadCloser, error) {
	r, w := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		_ = w.CloseWithError(d.Tier.Backup(ctx, w, noWait))
	}()
	d.offline.Push("backup", func(context.Context) error { <-written; return nil })
	return r, nil
}
