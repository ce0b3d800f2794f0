package app

import (
	"context"
	"errors"
	"io"
	"log/slog"

	"likectl/migrate"
	"likectl/migrate/host"
	"likectl/migrate/installation"
	"likectl/pkg/adminapi"
	"likectl/pkg/changes"
	"likectl/pkg/config"
	"likectl/pkg/erase"
	"likectl/pkg/hot"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/moderation"
	"likectl/pkg/store"
	"likectl/pkg/store/tables"
)

// No type in this file and in stores.go leads to a tier or a driver, even by an unexported field. Every command that could
// reach one would compile its generic code again.

// Target names the service that a command works on.
type Target installation.Target

// Service is an open [Target]. See [installation.Installation] for its fields.
type Service struct {
	installation.Access
	store.Walker
	erase.Registry
	Name          string
	OnSQLite      bool
	Types         likes.ItemTypes
	IDs           ids.Codec
	Shards        hot.Shards
	Moderator     moderation.Moderator
	CatalogPage   func(ctx context.Context, table string, after *tables.Row) ([]tables.Row, error)
	SelectChanges func(ctx context.Context, cursor string, only changes.Selection) (changes.Page, error)
	Item          func(ctx context.Context, mode ids.Mode, text string) (likes.Item, error)
	Migrate       func(context.Context, migrate.Request) (migrate.Status, error)
	UnknownSpools func(context.Context) ([]migrate.Member, error)
	// StandIn is [host.StandIn].
	StandIn func(context.Context) (alone bool, err error)
	Close   func(context.Context) error
}

// Open connects to the admin listener if at.Admin is set. Otherwise it opens the stores.
func (at Target) Open(ctx context.Context, o installation.Options) (*Service, error) {
	in, err := installation.Target(at).Open(ctx, o)
	if err != nil {
		return nil, err
	}
	return &Service{
		Access: in.Access, Walker: in.Walker, Registry: in.Registry, Name: in.Name, Types: in.Types, IDs: in.IDs, Shards: in.Shards,
		Moderator: in.Moderator, CatalogPage: in.CatalogPage, SelectChanges: in.SelectChanges, Item: in.Item, UnknownSpools: in.UnknownSpools,
		OnSQLite: in.OnSQLite(),
		StandIn:  func(ctx context.Context) (bool, error) { return host.StandIn(ctx, at.Config, in) },
		// StandIn replaces these two.
		Migrate: func(ctx context.Context, q migrate.Request) (migrate.Status, error) { return in.Migrate(ctx, q) },
		Close:   func(ctx context.Context) error { return in.Close(ctx) },
	}, nil
}

// With opens the service, calls do, and closes it.
func (at Target) With(ctx context.Context, o installation.Options, do func(*Service) error) error {
	s, err := at.Open(ctx, o)
	if err != nil {
		return err
	}
	return errors.Join(do(s), s.Close(context.WithoutCancel(ctx)))
}

// Describe is [installation.Target.Describe].
//
//go:noinline
func (at Target) Describe(ctx context.Context) (installation.Description, error) {
	return installation.Target(at).Describe(ctx)
}

// CheckUser is [installation.Target.CheckUser].
//
//go:noinline
func (at Target) CheckUser(text string) error { return installation.Target(at).CheckUser(text) }

// Hot is [installation.Target.Hot].
//
//go:noinline
func (at Target) Hot(ctx context.Context, n int) ([]adminapi.HotItem, error) {
	return installation.Target(at).Hot(ctx, n)
}

// Running has the methods of a [Server] that `serve` needs.
type Running interface {
	Announce()
	Banner(w io.Writer, terminal bool, notes ...string) error
	Side() migrate.Side
	Serve(ctx context.Context) error
}

// Start is [Open].
//
//go:noinline
func Start(ctx context.Context, cfg config.Config, log *slog.Logger, adopt bool) (Running, error) {
	return Open(ctx, cfg, log, adopt)
}
