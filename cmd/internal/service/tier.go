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
	"likectl/migrate"
	"likectl/migrate/tiermove"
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

// Tier is an open tier together with its stores. A Tier returned by [OpenStores] has only the stores.
type Tier struct {
	*tiers.Tier
	settings.Databases
	// Secret is the key that signs tokens. For a service on Postgres, [Tier.LoadSecret] sets it.
	Secret []byte
	// Backend says in a few words where the data is.
	Backend string
	// Side describes this tier as the source or target of a migration. Record is the migration record as it was when the tier
	// was opened.
	Side     migrate.Side
	Record   migrate.Record
	Postgres []*postgres.Store
	// Journal is polled only in a process that serves the API.
	Journal  *journal.Follower
	Codec    ids.Codec
	Deferrer httpapi.Deferrer // nil unless the tier has both text ids and a spool
	// Base is Config without the restrictions of a migration that can still be rolled back.
	Base config.Config

	regional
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

func newTier(cfg config.Config, o Options) *Tier {
	cfg.Redis.Timeout = redisTimeout(cfg)
	t := &Tier{Databases: settings.Databases{Config: cfg}, Base: cfg, Side: tiermove.SideOf(cfg), options: o, local: new(local), log: cmp.Or(o.Log, Quiet())}
	t.peers = backends.Peers{Config: &t.Config, Stores: &t.Stores}
	return t
}

// onSQLite reports whether the store is embedded. The databases must be open.
func (t *Tier) onSQLite() bool { return t.Stores.Engine == tiers.SQLite }

// Close drains the write path and closes the stores.
func (t *Tier) Close(ctx context.Context) error {
	return errors.Join(t.offline.Close(ctx, t.log), t.opened.Close(ctx, t.log))
}

// OrClose returns the tier if err is nil. Otherwise it closes the tier.
func (t *Tier) OrClose(ctx context.Context, err error) (*Tier, error) {
	if err != nil {
		return nil, errors.Join(err, t.Close(context.WithoutCancel(ctx)))
	}
	return t, nil
}

// UserHash returns the hash that identifies a user in logs.
func (t *Tier) UserHash(u likes.UserID) string {
	if !t.Stores.Answered() {
		return "unknown"
	}
	return t.Stores.All.HashUser(u).String()
}
