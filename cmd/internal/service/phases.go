package service

import (
	"context"
	"fmt"

	"likectl/cmd/internal/service/backends"
	"likectl/cmd/internal/service/backlogs"
	"likectl/migrate/planner"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/store"
	"likectl/tiers"
)

// open has the phases of opening a tier, for servers and commands alike. The caller closes t after a failure.
func (a *Assembly) open(ctx context.Context) error {
	if err := a.openDatabases(ctx); err != nil {
		return err
	}
	// The store decides on the tier and the rules, unless a running migration has chosen them.
	if !a.Databases.ForMigration {
		if err := a.followStore(ctx); err != nil {
			return err
		}
	}
	// Check before the other stores are opened, so that a wrong configuration creates no topic and no spool.
	answered := a.Stores.Answered()
	if err := a.checkEarly(ctx, answered); err != nil {
		return err
	}
	// Below tier 4, a command needs only the databases.
	if a.options.Serve || a.Config.Needs().Registers {
		if err := a.openOthers(ctx); err != nil {
			return err
		}
	}
	if err := a.assemble(ctx); err != nil {
		return err
	}
	// A server can start while the first database is down. It makes the checks before it uses that database.
	if !answered {
		return a.deferChecks(ctx)
	}
	return a.sweepAfterTier1(ctx)
}

func (a *Assembly) opener() *backends.Opener {
	return &backends.Opener{Config: a.Config, Serve: a.options.Serve, Log: a.log, Opened: &a.opened}
}

func (a *Assembly) openDatabases(ctx context.Context) error {
	a.opened.Push("data folder", a.local.use(a.log))
	if a.Config.Postgres.DSN == "" {
		return a.openEmbedded(ctx)
	}
	return a.openPostgres(ctx)
}

func (a *Assembly) openEmbedded(ctx context.Context) error {
	fillsFile := a.options.Restore || a.Databases.ForMigration
	if !fillsFile {
		if err := CheckOwnFile(ctx, a.Config); err != nil {
			return err
		}
	}
	if err := a.local.openFolder(ctx, a.Config); err != nil {
		return err
	}
	dir := a.local.dir
	db := a.local.db
	a.Stores = embeddedStores(db)
	a.Migration.Registry = a.local.registry
	if a.Config.Needs().Registers {
		a.Stores.Registers = db.EdgeRegisters()
		a.Stores.RegistersFound = true
	}
	a.Secret = dir.Secret()
	a.Backend = sqliteIn + dir.Path()
	return nil
}

// followStore takes the tier and the rules that the store has recorded. It may return a [reopenError].
func (a *Assembly) followStore(ctx context.Context) error {
	if err := a.findSide(ctx, a.own); err != nil {
		return err
	}
	if err := a.checkLeftover(a.own); err != nil {
		return err
	}
	if !a.options.Serve && !a.options.Restore {
		if err := a.followFolder(ctx); err != nil {
			return err
		}
	}
	return a.followRules(ctx)
}

// checkEarly makes all checks if the first database has answered, and otherwise the one that cannot wait.
func (a *Assembly) checkEarly(ctx context.Context, answered bool) error {
	if !answered {
		return a.checkSpoolByAddress(ctx)
	}
	if err := a.identify(ctx); err != nil {
		return err
	}
	return a.check(ctx)
}

// check refuses a configuration that contradicts the first database.
func (a *Assembly) check(ctx context.Context) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s: %w", a.Backend, err)
		}
	}()
	if err := a.Databases.CheckRegions(ctx, a.options.Serve); err != nil {
		return err
	}
	if err := a.checkServable(ctx); err != nil {
		return err
	}
	register := a.options.Register && !a.following
	if register {
		if err := a.Databases.CheckIDs(ctx, a.options.Serve); err != nil {
			return err
		}
	}
	if err := a.Databases.CheckCounters(ctx, register); err != nil {
		return err
	}
	return a.Databases.CheckTypes(ctx, register)
}

// openOthers opens the tier's backends other than its databases. They may be down.
func (a *Assembly) openOthers(ctx context.Context) error {
	needs := a.Config.Needs()
	serve := a.options.Serve
	if needs.Cache {
		if err := a.openCache(ctx); err != nil {
			return err
		}
	}
	if needs.Log {
		if err := a.openLog(ctx); err != nil {
			return err
		}
	}
	mayAggregate := !serve || a.Config.Has(config.RoleAggregator)
	if needs.Log && mayAggregate {
		if err := a.AddDeadLetters(ctx); err != nil {
			return err
		}
	}
	if needs.Registers && !a.onSQLite() {
		if err := a.openCassandra(ctx); err != nil {
			return err
		}
	}

	// Open the backends that only a server uses.
	if serve && needs.Regions {
		if err := a.openProbes(ctx); err != nil {
			return err
		}
		if err := a.Regions.openGlobal(ctx); err != nil {
			return err
		}
	}
	if serve && needs.Cache {
		if err := a.openSpool(ctx); err != nil {
			return err
		}
	}
	if serve && a.Config.Has(config.RoleAPI) {
		a.Stores.Replicas = a.opener().Replicas(ctx)
	}

	if needs.Regions {
		a.Regions.addPeers()
	}
	a.Backend = backends.Describe(a.Config, &a.Stores, a.Backend)
	return nil
}

// assemble starts the tier over the open stores, and then the parts that need it.
func (a *Assembly) assemble(ctx context.Context) error {
	upstream := &backlogs.Upstream{Config: &a.Config, Stores: &a.Stores, Peers: &a.Regions.peers, SharesFolder: sharesFolder}
	if err := a.startTier(ctx, upstream); err != nil {
		return err
	}
	a.backlogs = a.newWaiter(upstream)
	a.derived = a.newCopies(a.backlogs)
	a.guardErasures(a.derived)

	needs := a.Config.Needs()
	if needs.Regions {
		if err := a.Regions.followTopology(ctx, a.Tier); err != nil {
			return err
		}
	}
	if err := a.openIDs(ctx); err != nil {
		return err
	}
	if a.options.Serve && needs.Cache && a.onSQLite() {
		disk, err := backends.Disk(ctx, a.Config.Data)
		if err != nil {
			return err
		}
		a.Tier.Backends = append(a.Tier.Backends, disk)
	}
	return nil
}

func (a *Assembly) startTier(ctx context.Context, upstream *backlogs.Upstream) error {
	a.Stores.OtherLog = a.Migration.otherLog
	a.Stores.Upstream = upstream.OfUser
	a.Stores.Ends = func(ctx context.Context) ([]store.LogBounds, error) {
		_, ends, err := a.logEnds(ctx)
		return ends, err
	}
	o := tiers.Options{Serve: a.options.Serve, Hooks: a.options.Hooks, Log: a.log, Role: planner.Role(&a.Migration.Record), Migrating: a.Migration.Record.Active()}
	if a.Databases.ForMigration && o.Serve {
		o.Role = tiers.Standby
		o.Migrating = a.Migration.Current().Active()
	}
	tier, err := tiers.Open(ctx, a.Config, a.Stores, o)
	if err != nil {
		return usageerr.Mark(err)
	}
	a.Tier = tier
	a.opened.Push("tier", tier.Close)
	return nil
}

// deferChecks queues the steps that need the first database. It counts as down until all have succeeded.
func (a *Assembly) deferChecks(ctx context.Context) error {
	var steps []func(context.Context) error
	if !a.Config.Needs().Log {
		steps = append(steps, func(ctx context.Context) error { return backends.RequireSingleDatabase(ctx, a.shared) })
	}
	if a.isServer() && !a.Databases.ForMigration {
		steps = append(steps, a.CheckRules)
	}
	steps = append(steps, a.check, a.sweepAfterTier1)
	if a.Stores.Admit != nil { // so that the health checks fail for as long as writes are refused
		steps = append(steps, a.Stores.Admit)
	}
	steps = append(steps, a.identify)
	for _, step := range steps {
		if err := a.Tier.WhenAnswered(ctx, step); err != nil {
			return err
		}
	}
	return nil
}
