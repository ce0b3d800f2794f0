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
	"likectl/migrate/tiermove"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/store/datadir"
	"likectl/tiers"
)

// Options say what an installation is opened for. The zero value suits most commands. It neither creates a store nor
// registers item types, so a command changes nothing if the user forgets to pass the configuration file.
type Options struct {
	// Create allows a new data folder to be created. Register saves the configured item types, counters and id settings
	// in the store.
	Create, Register bool
	// KeepBacklog stops a command from applying the data folder's spool and log when it opens the store.
	KeepBacklog bool
	// AnyIDs skips the check of the id settings, for a command that neither reads nor prints ids. Erase sets
	// [Installation.Registry].
	AnyIDs, Erase bool
	// Migrate allows opening a store that is being migrated. Restore allows opening a store that is out of service.
	Migrate, Restore bool
	// ClosedTopic is a topic that [Tier.WithLog] opens instead of the configured one, which the databases need not know.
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

// OpenTier opens the configured stores and their tier. On error, nothing is left open.
func OpenTier(ctx context.Context, cfg config.Config, o Options) (*Tier, error) {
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
	t, err := openRecorded(ctx, cfg, first, o)
	if err == nil && (!o.Serve || t.isServer()) {
		t.reportRules()
	}
	if err == nil && !o.Serve && !o.KeepBacklog {
		t, err = t.applyBacklog(ctx)
	}
	if err != nil || o.Serve || !o.Register {
		return t, err
	}

	// Record the rules of a command that registers. A server records its own later.
	err = t.RecordRules(ctx, cfg.IDs.Text(), t.Config.Counters.Recorded(), settings.PolicyOf(t.Config))
	if err == nil && RecordsChanges(cfg) {
		err = t.NewFeed().Record(ctx)
	}
	if err == nil {
		err = t.ClaimFolder(ctx)
	}
	return t.OrClose(ctx, err)
}

// reopenError tells the caller to open the store again with cfg.
type reopenError struct{ cfg config.Config }

func (e *reopenError) Error() string {
	return fmt.Sprintf("the service has been migrated to %v", tiermove.SideOf(e.cfg))
}

// openRecorded opens the tier named by the store's migration record and profile, which may differ from the configured tier.
// It looks for them in the store of first.
func openRecorded(ctx context.Context, own, first config.Config, o Options) (*Tier, error) {
	const tries = 8 // the record may change meanwhile, or point to a database with another record
	for try, next := 1, (&reopenError{first}); ; try++ {
		t := newTier(next.cfg, o)
		t.own = own
		opened, err := t.OrClose(ctx, t.open(ctx))
		if !errors.As(err, &next) || try == tries {
			return opened, err
		}
		if o.Restore {
			return nil, fmt.Errorf("%w; restore into a new data folder with --data, or into a new database", err)
		}
	}
}

// OpenSide opens the other tier of a migration. The new tier shares the data folder of t.
func (t *Tier) OpenSide(ctx context.Context, cfg config.Config, side migrate.Side, o Options) (*Tier, error) {
	if err := tiermove.RequireSameDatabase(ctx, t.shared, t.Config, cfg, side); err != nil {
		return nil, err
	}
	o.Log = t.log
	next := newTier(cfg, o)
	next.Side = side
	next.Placed = true
	next.Secret = t.Secret
	next.local = t.local
	next.ruleSource = t.ruleSource
	return next.OrClose(ctx, next.open(ctx))
}

// OpenStores opens stores of the configuration's region, without checks and without a tier over them.
func OpenStores(ctx context.Context, cfg config.Config, stores tiermove.RegionStores, log *slog.Logger) (*Tier, error) {
	t := newTier(cfg, Options{Log: log})
	return t.OrClose(ctx, t.AddStores(ctx, stores))
}

// AddStores opens the given stores, unless they are open.
func (t *Tier) AddStores(ctx context.Context, stores tiermove.RegionStores) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("region %s: %w", t.Config.Region, err)
		}
	}()
	if t.Stores.All == nil {
		if err := t.openDatabases(ctx); err != nil {
			return err
		}
	}
	if stores >= tiermove.WithLog && t.Stores.Log == nil {
		if err := t.openLog(ctx); err != nil {
			return err
		}
		if err := t.openProbes(ctx); err != nil {
			return err
		}
	}
	if stores >= tiermove.WithEdges && t.Stores.Registers == nil && !t.onSQLite() {
		return t.openCassandra(ctx)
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
