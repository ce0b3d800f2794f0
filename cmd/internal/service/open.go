package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"likectl/cmd/internal/service/settings"
	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/store/datadir"
	"likectl/tiers"
)

// Options say what a service is opened for. The zero value suits most commands. It neither creates a store nor
// registers item types, so a command changes nothing if the user forgets to pass the configuration file.
type Options struct {
	// Create allows a new data folder to be created. Register saves the configured item types, counters and id settings
	// in the store.
	Create, Register bool
	// KeepBacklog stops a command from applying the data folder's spool and log when it opens the store.
	KeepBacklog bool
	// AnyIDs skips the check of the id settings, for a command that neither reads nor prints ids. Erase sets
	// [Service.Registry].
	AnyIDs, Erase bool
	// Migrate allows opening a store that is being migrated. Restore allows opening a store that is out of service.
	Migrate, Restore bool
	// ClosedTopic is a topic that [Assembly.WithLog] opens instead of the configured one, which the databases need not know.
	ClosedTopic string
	// Replica makes [Target.Open] take backups and scan the edges on the databases' replicas. It excludes [Target.Admin].
	Replica bool
	// Serve opens everything that the configured roles need.
	Serve bool
	Hooks tiers.Hooks
	// Log defaults to [Quiet].
	Log *slog.Logger

	// foldersTier opens an embedded store at its own tier, even if the configured one could read it.
	foldersTier bool
	// anyTopic opens databases that do not know the configured topic. anyWriter opens a topic that another store uses.
	anyTopic, anyWriter bool
}

// Assemble opens the configured stores and their tier. On error, nothing is left open.
func Assemble(ctx context.Context, cfg config.Config, o Options) (*Assembly, error) {
	first, err := followCleanedFolder(cfg, o)
	if err != nil {
		return nil, usageerr.Mark(err)
	}
	if missing := RequireStore(first); missing != nil {
		if err := refuseLeftover(cfg); err != nil {
			return nil, err
		}
		if !o.Create && !o.Serve {
			return nil, missing
		}
		if err := checkNewStore(cfg, o); err != nil {
			return nil, err
		}
	}
	if first.Postgres.DSN == "" {
		datadir.WarnOfLostSecret(cfg.Data, cmp.Or(o.Log, Quiet()))
	}

	if o.Serve && o.Register {
		if err := applyStranded(ctx, cfg); err != nil {
			return nil, err
		}
	}
	a, err := openRecorded(ctx, cfg, first, o)
	if err == nil && (!o.Serve || a.isServer()) {
		a.reportRules()
	}
	if err == nil && !o.Serve && !o.KeepBacklog {
		a, err = a.applyBacklog(ctx)
	}
	if err != nil || o.Serve || !o.Register {
		return a, err
	}

	// Record the rules of a command that registers. A server records its own later.
	err = a.Databases.RecordRules(ctx, a.Config.IDs.Text(), a.Config.Counters.Recorded(), settings.PolicyOf(a.Config))
	if err == nil && RecordsChanges(cfg) {
		err = a.ChangeFeed().NewFeed().Record(ctx)
	}
	if err == nil {
		err = a.ClaimFolder(ctx)
	}
	return a.OrClose(ctx, err)
}

// reopenError tells the caller to open the store again with cfg.
type reopenError struct{ cfg config.Config }

func (e *reopenError) Error() string {
	return fmt.Sprintf("the service has been migrated to %v", planner.SideOf(e.cfg))
}

// openRecorded opens the tier named by the store's migration record and profile, which may differ from the configured tier.
// It looks for them in the store of first.
func openRecorded(ctx context.Context, own, first config.Config, o Options) (*Assembly, error) {
	const tries = 8 // the record may change meanwhile, or point to a database with another record
	for try, next := 1, (&reopenError{first}); ; try++ {
		a := newAssembly(next.cfg, o, new(local))
		a.own = own
		opened, err := a.OrClose(ctx, a.open(ctx))
		if !errors.As(err, &next) || try == tries {
			return opened, err
		}
		if o.Restore {
			return nil, fmt.Errorf("%w; restore into a new data folder with --data, or into a new database", err)
		}
	}
}

// OpenSide opens the other tier of a migration. The new tier shares the data folder of t.
func (a *Assembly) OpenSide(ctx context.Context, cfg config.Config, side migrate.Side, o Options) (*Assembly, error) {
	if err := planner.RequireSameDatabase(ctx, a.shared, a.Config, cfg, side); err != nil {
		return nil, err
	}
	o.Log = a.log
	next := newAssembly(cfg, o, a.local)
	next.Migration.Side = side
	next.Databases.ForMigration = true
	next.Secret = a.Secret
	next.ruleSource = a.ruleSource
	return next.OrClose(ctx, next.open(ctx))
}

// OpenStores opens stores of the configuration's region, without checks and without a tier over them.
func OpenStores(ctx context.Context, cfg config.Config, stores planner.RegionStores, log *slog.Logger) (*Assembly, error) {
	a := newAssembly(cfg, Options{Log: log}, new(local))
	return a.OrClose(ctx, a.AddStores(ctx, stores))
}

// AddStores opens the given stores, unless they are open.
func (a *Assembly) AddStores(ctx context.Context, stores planner.RegionStores) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("region %s: %w", a.Config.Region, err)
		}
	}()
	if a.Stores.All == nil {
		if err := a.openDatabases(ctx); err != nil {
			return err
		}
	}
	if stores >= planner.WithLog && a.Stores.Log == nil {
		if err := a.openLog(ctx); err != nil {
			return err
		}
		if err := a.openProbes(ctx); err != nil {
			return err
		}
	}
	if stores >= planner.WithEdges && a.Stores.Registers == nil && !a.onSQLite() {
		return a.openCassandra(ctx)
	}
	return nil
}

// RequireStore fails if cfg names an embedded store that does not exist. The error explains how to name another store.
func RequireStore(cfg config.Config) error {
	if cfg.Postgres.DSN != "" {
		return nil
	}
	if err := datadir.CheckDatabase(cfg.Data); err != nil && needsOwnFile(cfg) {
		return err
	}
	_, err := os.Stat(datadir.DatabaseIn(cfg.Data))
	if !errors.Is(err, os.ErrNotExist) {
		return err
	}
	dir := cfg.Data
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	return fmt.Errorf("there are no likes in the data folder %s, and it was not touched; name the store with --data, -c FILE, --dsn or "+
		"LIKECTL_POSTGRES_DSN, or a running server with --admin URL; `likectl serve --data %s` makes a new one", dir, cfg.Data)
}

// Quiet returns a logger that prints only warnings and errors. It is for commands that print their own results.
func Quiet() *slog.Logger {
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// OpenPublished opens a region's databases, sketches and global counter store for reading.
func OpenPublished(ctx context.Context, cfg config.Config) (*Assembly, error) {
	a := newAssembly(cfg, Options{}, new(local))
	if err := a.openDatabases(ctx); err != nil {
		return a.OrClose(ctx, err)
	}
	if err := a.openCache(ctx); err != nil {
		return a.OrClose(ctx, err)
	}
	if err := a.Regions.openGlobal(ctx); err != nil {
		return a.OrClose(ctx, err)
	}
	return a.OrClose(ctx, a.openIDs(ctx))
}
