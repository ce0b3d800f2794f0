package service

import (
	"cmp"
	"context"
	"errors"
	"log/slog"

	"likectl/cmd/internal/service/backends"
	"likectl/cmd/internal/service/backlogs"
	"likectl/cmd/internal/service/erasure"
	"likectl/cmd/internal/service/settings"
	"likectl/migrate/planner"
	"likectl/pkg/api/httpapi"
	"likectl/pkg/base/cache/journal"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/config"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/postgres"
	"likectl/tiers"
)

// Assembly is an open tier together with its stores. One that [OpenStores] returns has only the stores.
type Assembly struct {
	Config config.Config
	// Base is Config without the restrictions of a migration that can still be rolled back.
	Base   config.Config
	Stores tiers.Stores
	Tier   *tiers.Tier

	// Databases checks and records the settings that the store keeps.
	Databases *settings.Databases
	Migration *Migration
	Regions   *Regions

	// Secret is the key that signs tokens. For a service on Postgres, [Assembly.LoadSecret] sets it.
	Secret []byte
	// Backend says in a few words where the data is.
	Backend  string
	Postgres []*postgres.Store
	// Journal is polled only in a process that serves the API.
	Journal  *journal.Follower
	Codec    ids.Codec
	Deferrer httpapi.Deferrer // nil unless the tier has both text ids and a spool

	ruleSource
	backlogs *backlogs.Waiter
	derived  *erasure.Copies
	options  Options
	local    *local
	opened   lifecycle.Stack
	offline  lifecycle.Stack // background work of a command; closed before the stores
	log      *slog.Logger
	shared   *postgres.Store // the first database; nil for an embedded store
	kafka    kafka.Config    // the log's configuration, set by openLog

	dictionary *ids.Dictionary // nil without text ids
	records    *localcache.Records
}

// newAssembly returns an assembly with nothing open. The two tiers of a migration share l.
func newAssembly(cfg config.Config, o Options, l *local) *Assembly {
	cfg.Redis.Timeout = redisTimeout(cfg)

	a := &Assembly{Config: cfg, Base: cfg, options: o, local: l, log: cmp.Or(o.Log, Quiet())}
	a.Databases = &settings.Databases{Config: &a.Config, Stores: &a.Stores}
	a.Migration = &Migration{Side: planner.SideOf(cfg), config: &a.Config, local: l}
	a.Regions = &Regions{
		config: &a.Config, stores: &a.Stores, secret: &a.Secret, serve: o.Serve, opened: &a.opened, log: a.log,
		peers: backends.Peers{Config: &a.Config, Stores: &a.Stores},
	}
	return a
}

// onSQLite reports whether the store is embedded. The databases must be open.
func (a *Assembly) onSQLite() bool { return a.Stores.Engine == tiers.SQLite }

// Close drains the write path and closes the stores.
func (a *Assembly) Close(ctx context.Context) error {
	return errors.Join(a.offline.Close(ctx, a.log), a.opened.Close(ctx, a.log))
}

// OrClose returns the tier if err is nil. Otherwise it closes the tier.
func (a *Assembly) OrClose(ctx context.Context, err error) (*Assembly, error) {
	if err != nil {
		return nil, errors.Join(err, a.Close(context.WithoutCancel(ctx)))
	}
	return a, nil
}

// UserHash returns the hash that identifies a user in logs.
func (a *Assembly) UserHash(u likes.UserID) string {
	if !a.Stores.Answered() {
		return "unknown"
	}
	return a.Stores.All.HashUser(u).String()
}
