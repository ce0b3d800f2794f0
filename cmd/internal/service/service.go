// Package service opens the stores and the tier of a service, for a command or a server. It follows the settings
// that are recorded in the store: the tier, the regions, the counters, and whether ids are text.
//
// A command can work through a server's admin API or directly on the stores. Either way, it can wait until all
// acknowledged writes have been applied.
package service

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/api/adminapi"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/changes"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/jobs/erase"
	"likectl/pkg/jobs/itemmerge"
	"likectl/pkg/jobs/moderation"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/serving/hot"
	"likectl/pkg/serving/writerules"
	"likectl/pkg/store"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/sqlstore/tables"
)

// Target names the service that a command works on.
type Target struct {
	Config config.Config
	// Admin is the URL of a running server's admin listener. If it is empty, the command opens the stores itself.
	Admin string
}

// Service is an open [Target].
type Service struct {
	Access
	store.Walker
	// Registry manages erasures. To use it, open the service with [Options.Erase].
	erase.Registry
	adminapi.Description
	// Shards is nil for stores below tier 4.
	Shards hot.Shards
	// Migrate carries out a migration request. To use it, open the service with [Options.Migrate].
	Migrate func(context.Context, migrate.Request) (migrate.Status, error)
	Close   func(context.Context) error
	// CatalogPage is [Assembly.CatalogPage].
	CatalogPage func(ctx context.Context, table string, after *tables.Row) ([]tables.Row, error)
	// SelectChanges is ReadChanges with a filter.
	SelectChanges func(ctx context.Context, cursor string, only changes.Selection) (changes.Page, error)
	Moderator     moderation.Moderator
	// Assembly is nil if the command works through a server.
	Assembly *Assembly
}

// Access is implemented by both [adminapi.Client] and the parts of an [Assembly], which document the methods.
type Access interface {
	store.CatalogWriter
	store.Transfer
	store.Inspector
	Barrier(context.Context) error
	Apply(context.Context, []likes.Mutation) []likes.Result
	Reconcile(ctx context.Context, c reconcile.Config, at func(checked, estimate int64), found func(reconcile.Found) error) (reconcile.Summary, error)
	MergeItems(context.Context, itemmerge.Request) ([]itemmerge.Moved, error)
	ReadChanges(ctx context.Context, cursor string) (changes.Page, error)
	Backup(ctx context.Context, noWait bool) (io.ReadCloser, error)
}

// direct is the [Access] of a command that has opened the stores itself.
type direct struct {
	*Assembly
	Backups
	ChangeFeed
	store.Inspector
}

func (a *Assembly) access() direct { return direct{a, a.Backups(), a.ChangeFeed(), a.Inspector()} }

// Open connects to the admin listener if at.Admin is set. Otherwise it opens the stores.
func (at Target) Open(ctx context.Context, o Options) (*Service, error) {
	if at.Admin != "" && o.Replica {
		return nil, usageerr.Errorf("--replica reads the databases directly, not through a server; give the service's configuration with -c, and no --admin")
	}
	if at.Admin != "" {
		return at.connect(ctx)
	}

	if o.Erase && at.Config.Postgres.DSN == "" { // check first, because opening the folder creates a secret
		if err := datadir.RequireSameSecret(at.Config.Data); err != nil {
			return nil, err
		}
	}
	o.foldersTier = o.Migrate
	a, err := Assemble(ctx, at.Config, o)
	if errors.As(err, new(*datadir.LockedError)) { // a server that is starting, or of an earlier release
		return nil, fmt.Errorf("%w; if that is a server, name it with --admin URL", err)
	}
	if err != nil {
		return nil, err
	}

	svc := &Service{Access: a.access(), Walker: a.Tier.Walker, Shards: a.Tier.Shards, Close: a.Close, Assembly: a}
	svc.Description = adminapi.Description{Name: a.Backend, Types: a.Types(), IDs: a.Codec, Groups: a.Tier.Rules().Groups}
	svc.CatalogPage = a.CatalogPage
	svc.SelectChanges = a.ChangeFeed().settleAndSelect
	svc.Moderator = a.Moderator()
	if o.Migrate {
		if a.onSQLite() { // a migration starts its own substitutes, on other ports
			svc.Name = a.StoreName()
		}
		control := planner.Control(a.MigrationConfig(at.Config), a.Migration.Registry, a.AsSide())
		svc.Migrate = planner.ThroughServer(at.Config, control).Do
	}

	// Check and add what the options ask for. The first error closes the tier.
	if o.Erase {
		err = a.RequireSecret(ctx)
	}
	if err == nil && !o.AnyIDs {
		err = a.Databases.CheckIDs(ctx, false)
	}
	if err == nil && o.Replica {
		err = svc.readReplicas(ctx)
	}
	if err == nil && o.Erase {
		a.offline.Push("erased users in the change feed", a.ChangeFeed().NewFeed().Settle)
		svc.Registry, err = a.Receipts(a.Config)
	}
	_, err = a.OrClose(ctx, err)
	return svc, err
}

func (at Target) connect(ctx context.Context) (*Service, error) {
	c, err := AdminClient(at.Config, at.Admin)
	if err != nil {
		return nil, err
	}
	svc := &Service{Access: c, Walker: c, Registry: c, Shards: c, Close: func(context.Context) error { c.Close(); return nil }}
	svc.CatalogPage, svc.SelectChanges, svc.Moderator = c.CatalogPage, c.SelectChanges, c
	svc.Migrate = func(ctx context.Context, q migrate.Request) (s migrate.Status, err error) {
		err = c.Migrate(ctx, q, &s)
		return s, err
	}
	if svc.Description, err = c.Describe(ctx); err != nil {
		c.Close()
	}
	return svc, err
}

// With opens the service, calls do, and closes it.
func (at Target) With(ctx context.Context, o Options, do func(*Service) error) error {
	svc, err := at.Open(ctx, o)
	if err != nil {
		return err
	}
	return errors.Join(do(svc), svc.Close(context.WithoutCancel(ctx)))
}

// Describe returns the settings of a service. It neither creates nor locks a store, so the codec cannot resolve ids.
func (at Target) Describe(ctx context.Context) (d adminapi.Description, err error) {
	if at.Admin != "" {
		svc, err := at.connect(ctx)
		if err != nil {
			return d, err
		}
		return svc.Description, svc.Close(ctx)
	}

	cfg := peekRecorded(ctx, at.Config).forCommand(at.Config, at.Config)
	d.IDs.Text = cfg.IDs.Text()
	d.Groups = writerules.NewGroups(cfg.Counters.Recorded().Groups())
	d.Types, err = cfg.ItemTypes()
	return d, err
}

// CheckUser checks the form of a user's id before any store is opened.
func (at Target) CheckUser(ctx context.Context, text string) error {
	_, err := ids.ParseInteger(ids.Users, text)
	if err != nil && at.Admin == "" && !HasTextUsers(ctx, at.Config) {
		return err
	}
	return ids.Check(text)
}

// Item returns the item that is written as TYPE:ID.
func (s *Service) Item(ctx context.Context, mode ids.Mode, text string) (likes.Item, error) {
	name, id, _ := strings.Cut(text, ":")
	t, known := s.Types.Type(name)
	if !known || id == "" {
		return likes.Item{}, usageerr.Errorf("%q is not an item: want TYPE:ID with one of the types %s", text, strings.Join(s.Types.Names(), ", "))
	}
	key, err := Key[likes.ItemID](ctx, s.IDs, ids.Items, mode, id)
	return likes.Item{Type: t, ID: key}, err
}
