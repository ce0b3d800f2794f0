package app

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"likectl/cmd/cli"
	"likectl/migrate"
	"likectl/pkg/adminapi"
	"likectl/pkg/changes"
	"likectl/pkg/config"
	"likectl/pkg/erase"
	"likectl/pkg/hot"
	"likectl/pkg/ids"
	"likectl/pkg/itemmerge"
	"likectl/pkg/lifecycle"
	"likectl/pkg/likes"
	"likectl/pkg/reconcile"
	"likectl/pkg/retry"
	"likectl/pkg/store"
	"likectl/pkg/store/bulk"
)

// Installation is the service that a command works on, through a server or on its stores.
type Installation struct {
	Access
	// Name briefly describes the store or server.
	Name     string
	Types    likes.ItemTypes
	Walker   store.Walker
	Transfer store.Transfer
	// Shards is nil for stores below tier 4.
	Shards hot.Shards
	// Alone means that no instance is running, so a migration runs only until Close.
	Alone bool
}

// Access holds the operations that work both through a server and directly on the stores.
type Access interface {
	// Barrier is [Tier.Barrier].
	Barrier(context.Context) error
	IDs(context.Context) (ids.Codec, error)
	bulk.Writer
	// Apply applies replays, subject to the same rules as other writes.
	Apply(context.Context, []likes.Mutation) []likes.Result
	Reconcile(ctx context.Context, c reconcile.Config, at func(checked, estimate int64), found func(reconcile.Found) error) (reconcile.Summary, error)
	// Migrate needs an installation that was opened [ForMigration].
	Migrate(context.Context, migrate.Request) (migrate.Status, error)
	Registry(context.Context) (erase.Registry, error)
	MergeItems(context.Context, itemmerge.Request) ([]itemmerge.Moved, error)
	ReadChanges(ctx context.Context, cursor string) (changes.Page, error)
	// Backup returns the stream of a backup, which the caller must check and close.
	Backup(ctx context.Context, noWait bool) (io.ReadCloser, error)
	Close(context.Context) error
}

// Opener opens the stores for one kind of command: [OpenExisting], [ForImport] or [ForMigration].
type Opener func(context.Context, config.Config) (*Tier, error)

// Open connects to the admin listener at a URL, or without one opens the stores.
func (open Opener) Open(ctx context.Context, cfg config.Config, admin string) (*Installation, error) {
	if admin != "" {
		c, types, err := AskServer(ctx, cfg, admin)
		if err != nil {
			return nil, err
		}
		return &Installation{remote{c}, "the server at " + admin, types, c, c, c, false}, nil
	}
	types, err := cfg.ItemTypes()
	if err != nil {
		return nil, err
	}
	t, err := open(ctx, cfg)
	if err != nil {
		return nil, err
	}
	types.Counters = t.Counters()
	return &Installation{direct{t}, t.Backend, types, t.Walker, t.Transfer(), t.Shards, t.driver != nil}, nil
}

// OpenInstallation opens an installation that exists.
func OpenInstallation(ctx context.Context, cfg config.Config, admin string) (*Installation, error) {
	return Opener(OpenExisting).Open(ctx, cfg, admin)
}

// Describe returns the names and kinds of ids in a command's input. It neither creates nor locks a store.
func Describe(ctx context.Context, cfg config.Config, admin string) (types likes.ItemTypes, text ids.Text, err error) {
	if admin == "" {
		if len(cfg.Counters) == 0 {
			cfg.Counters = peekProfile(ctx, cfg).Counters
		}
		types, err = cfg.ItemTypes()
		return types, cfg.IDs.Text(), err
	}
	err = With(ctx, cfg, admin, func(in *Installation) error {
		codec, err := in.IDs(ctx)
		types, text = in.Types, codec.Text
		return err
	})
	return types, text, err
}

// With opens an installation, calls do, and closes it.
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

// StoredItem is like Item, but also accepts the stored number of a text id, as `likectl key` prints it.
func (in *Installation) StoredItem(ctx context.Context, text string) (likes.Item, error) {
	if k, err := cli.ParseKey(in.Types, likes.Likes.String(), text); err == nil && k.Item.ID > ids.FirstItem {
		return k.Item, nil
	}
	return in.Item(ctx, ids.Fresh, text)
}

type remote struct{ *adminapi.Client }

func (r remote) Registry(context.Context) (erase.Registry, error) { return r.Client, nil }
func (r remote) Close(context.Context) error                      { r.Client.Close(); return nil }

func (r remote) Migrate(ctx context.Context, q migrate.Request) (s migrate.Status, err error) {
	err = r.Client.Migrate(ctx, q, &s)
	return s, err
}

type direct struct{ *Tier }

func (d direct) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	return d.Writer().Apply(ctx, ms)
}

func (d direct) Migrate(ctx context.Context, q migrate.Request) (migrate.Status, error) {
	return d.migrate(ctx, q)
}

func (d direct) Close(ctx context.Context) error {
	if d.driver != nil {
		return d.driver.opened.Close(ctx, d.log)
	}
	return d.Tier.Close(ctx)
}

// Reconcile skips the cache, which only a server compares.
func (d direct) Reconcile(ctx context.Context, c reconcile.Config, at func(checked, estimate int64), found func(reconcile.Found) error) (reconcile.Summary, error) {
	c.Votes = d.Conflicts()
	walk, err := reconcile.New(d.Auditor, c, found)
	if err != nil {
		return reconcile.Summary{}, err
	}
	var reporting lifecycle.Stack
	reporting.Go(ctx, "progress", func(ctx context.Context) {
		for retry.Sleep(ctx, 100*time.Millisecond) == nil {
			at(walk.Progress())
		}
	})
	sum, err := walk.Run(ctx)
	if d.cfg.Needs().Cache {
		sum.Cache.Skipped = max(int(sum.Checked), len(c.Keys))
	}
	return sum, errors.Join(err, reporting.Close(context.WithoutCancel(ctx), d.log))
}

func (d direct) Registry(ctx context.Context) (erase.Registry, error) {
	if err := d.requireSecret(ctx, d.cfg); err != nil {
		return nil, err
	}
	d.offline.Push("erased users in the change feed", d.newFeed().Settle)
	return d.receipts(d.cfg, d.Erasures)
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
