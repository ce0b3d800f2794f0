// Package app wires the program together. It sets up the configuration, stores, tier, handlers and
// listeners in that order, and closes them in reverse.
package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"likectl/migrate"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/httpapi"
	"likectl/pkg/ids"
	"likectl/pkg/journal"
	"likectl/pkg/lifecycle"
	"likectl/pkg/likes"
	"likectl/pkg/limit"
	"likectl/pkg/store"
	"likectl/pkg/store/clusters"
	"likectl/pkg/store/kafka"
	"likectl/pkg/store/postgres"
	"likectl/pkg/writepath"
	"likectl/tiers"
	"likectl/tiers/tier2"
)

// Tier is an open tier with the stores below it.
type Tier struct {
	*tiers.Tier
	// Secret signs tokens. On a shared store it is set by [Tier.LoadSecret].
	Secret []byte
	// Backend says in a few words where the data is.
	Backend string
	// UserHash returns the hash that identifies a user in logs.
	UserHash func(likes.UserID) string
	// Limits is the shared rate limit store, or nil if limits are per process.
	Limits limit.Store

	// evenIfClosed opens a store that is out of service, to fill it.
	evenIfClosed bool

	// journal is followed only by a process that serves the API.
	journal *journal.Follower

	cfg   config.Config
	local *local
	// side is the migration side that the tier was opened as.
	side   migrate.Side
	record migrate.Record
	// placed is set if the caller chose side. forMigrate is set for `likectl migrate`.
	placed, forMigrate bool
	postgres           []*postgres.Store
	// migrate and driver are set by [ForMigration]. The driver, if any, owns the tier.
	migrate func(context.Context, migrate.Request) (migrate.Status, error)
	driver  *Server

	regional
	deferrer httpapi.Deferrer // nil without text ids or a spool
	peerLogs peerLogs
	counters atomic.Pointer[likes.CounterNames]
	ids      ids.Codec
	stores   tiers.Stores
	opened   lifecycle.Stack
	offline  lifecycle.Stack // the parts that [runOffline] has started
	log      *slog.Logger
	shared   *postgres.Store // the first database; nil if this process is alone
	key      clusters.OneKey
	kafka    kafka.Config // of the log, once it is open
}

// OpenTier opens the configured stores and their tier, for a command that runs alongside the servers.
// On error, nothing is left open.
func OpenTier(ctx context.Context, cfg config.Config, log *slog.Logger, hooks writepath.Hooks) (*Tier, error) {
	return openTier(ctx, cfg, tiers.Options{Log: log, Hooks: tiers.Hooks{Hooks: tier2.Hooks{Hooks: hooks}}}, true)
}

// openTier opens the stores and the tier. Without register, the configured item types are only
// compared with those in the store.
func openTier(ctx context.Context, cfg config.Config, o tiers.Options, register bool) (*Tier, error) {
	return openServing(ctx, cfg, o, register, false)
}

// openServing opens the configured tier, or the one that a migration has led to since.
func openServing(ctx context.Context, own config.Config, o tiers.Options, register, forMigrate bool) (*Tier, error) {
	const tries = 8 // the record may change meanwhile, or lead to another database with its own
	for cfg, try := own, 1; ; try++ {
		t := &Tier{log: o.Log, local: new(local), side: sides.Of(cfg), forMigrate: forMigrate}
		err := t.open(ctx, cfg, o, register)
		if err == nil {
			return t, nil
		}
		err = errors.Join(err, t.Close(context.WithoutCancel(ctx)))
		if reopen := (*reopenError)(nil); errors.As(err, &reopen) && try < tries {
			cfg = reopen.cfg
			continue
		}
		moved := (*movedError)(nil)
		if !errors.As(err, &moved) || try == tries {
			return nil, err
		}
		if cfg, err = sides.MovedConfig(own, &moved.record, o.Serve); err != nil {
			return nil, asUsage(err)
		}
	}
}

func (t *Tier) open(ctx context.Context, cfg config.Config, o tiers.Options, register bool) (err error) {
	err = t.openDatabases(ctx, cfg, o.Serve)
	if err == nil && !t.placed {
		err = t.findSide(ctx, cfg, o.Serve)
		o.Role, o.Migrating = sides.Role(&t.record), t.record.Active()
	}
	if err == nil && !t.placed && !o.Serve && !t.evenIfClosed {
		err = t.followProfile(ctx)
	}
	if err != nil {
		return err
	}
	t.counters.Store(new(cfg.Counters.Names())) // until the database has answered
	t.UserHash = hashing(t.stores.All)
	// Check this first, because opening the other stores creates topics and a spool.
	types := func(ctx context.Context) error {
		if err := t.refuseClosed(ctx); err != nil {
			return err
		}
		if err := t.checkRegions(ctx, o.Serve); err != nil {
			return err
		}
		if register {
			if err := t.checkIDs(ctx, o.Serve); err != nil {
				return err
			}
		}
		if err := t.checkCounters(ctx, cfg, register); err != nil {
			return err
		}
		return checkTypes(ctx, cfg, t.stores.All, register)
	}
	checked := t.stores.Answered()
	if checked {
		if err := types(ctx); err != nil {
			return fmt.Errorf("%s: %w", t.Backend, err)
		}
	}
	if err := t.openOthers(ctx, cfg, o.Serve); err != nil {
		return err
	}
	t.stores.Upstream = t.userBacklog
	t.opened.Push("other regions' logs", t.peerLogs.close)
	if t.Tier, err = tiers.Open(ctx, cfg, t.stores, o); err != nil {
		return asUsage(err)
	}
	t.opened.Push("tier", t.Tier.Close)
	if err := t.followTopology(ctx, o.Serve); err != nil {
		return err
	}
	t.Erasures = checkedErasures{t.Erasures, t, !o.Serve && t.record.Active()}
	if err := t.openIDs(cfg); err != nil {
		return err
	}
	if o.Serve && cfg.Needs().Cache && t.shared == nil {
		if err := t.watchDisk(ctx, cfg.Data); err != nil {
			return err
		}
	}
	if checked {
		return nil
	}
	return t.WhenAnswered(ctx, types)
}

func (t *Tier) openDatabases(ctx context.Context, cfg config.Config, serve bool) error {
	t.cfg = cfg
	t.opened.Push("data folder", t.local.use(t.log))
	if cfg.Postgres.DSN == "" {
		return t.openEmbedded(ctx, cfg)
	}
	return t.openPostgres(ctx, cfg, serve)
}

// openOthers opens the tier's backends other than its databases. They may be down.
func (t *Tier) openOthers(ctx context.Context, cfg config.Config, serve bool) error {
	needs := cfg.Needs()
	if !serve && !needs.Registers { // the command needs only the databases
		t.stores.Ends = func(ctx context.Context) ([]store.LogBounds, error) {
			_, ends, err := t.logEnds(ctx)
			return ends, err
		}
		return nil
	}
	steps := []struct {
		needed bool
		open   func(context.Context, config.Config) error
	}{
		{needs.Cache, t.openCache},
		{needs.Log, t.openLog},
		{needs.Log && (!serve || cfg.Has(config.RoleAggregator)), t.openDeadLetters},
		{needs.Registers && t.stores.Registers == nil, t.openCassandra},
		{needs.Regions && serve, t.openProbes},
		{needs.Regions && serve, t.openGlobal},
		{needs.Cache && serve, t.openSpool},
		{needs.Cache && !needs.Log && cfg.Postgres.ReplicaDSN != "", t.openReplica},
	}
	for _, s := range steps {
		if !s.needed {
			continue
		}
		if err := s.open(ctx, cfg); err != nil {
			return err
		}
	}
	t.addPeers(serve)
	t.nameBackends(cfg)
	return nil
}

// nameBackends adds the other stores to the name of the databases.
func (t *Tier) nameBackends(cfg config.Config) {
	switch needs := cfg.Needs(); {
	case needs.Log:
		if t.Backend = fmt.Sprintf("%v, %s, %v", t.stores.Log, t.Backend, t.stores.Cache); cfg.Embedded {
			t.Backend += " (kafka and redis are in-process substitutes, not for production)"
			if needs.Registers {
				t.Backend += "; SQLite stands in for Cassandra"
			}
		}
	case needs.Cache:
		if t.Backend += " behind " + t.stores.Cache.String(); len(cfg.Redis.Addrs) == 0 {
			t.Backend += " (an in-process substitute, not for production)"
		}
	}
}

// Close drains the write path and closes the stores.
func (t *Tier) Close(ctx context.Context) error {
	return errors.Join(t.offline.Close(ctx, t.log), t.opened.Close(ctx, t.log))
}

func (t *Tier) openEmbedded(ctx context.Context, cfg config.Config) error {
	if err := t.local.openFolder(ctx, cfg); err != nil {
		return err
	}
	dir, db := t.local.dir, t.local.db
	t.stores = tiers.Stores{Engine: tiers.SQLite, All: db, Databases: []tiers.Database{db}} // the zero map gives it all slots
	if cfg.Needs().Registers {
		t.stores.Registers, t.stores.RegistersFound = db.EdgeRegisters(), true
	}
	t.Secret, t.Backend = dir.Secret(), "embedded SQLite in "+dir.Path()
	return nil
}

// within waits for a store to close, but gives up when the context ends. There is no need to wait for
// a hung server, since every acknowledged write is committed.
func within(ctx context.Context, closeStore func() error) error {
	closed := make(chan error, 1)
	go func() { closed <- closeStore() }()
	select {
	case err := <-closed:
		return err
	case <-ctx.Done():
		return fmt.Errorf("connections not closed in time: %w", ctx.Err())
	}
}

// hashing returns a function that hashes user ids for logs.
func hashing(people store.People) func(likes.UserID) string {
	return func(u likes.UserID) string {
		hash := people.HashUser(u)
		if hash == (store.UserHash{}) {
			return "unknown" // until the database has answered
		}
		return hash.String()
	}
}
