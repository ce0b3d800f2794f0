package service

import (
	"context"
	"fmt"

	"likectl/cmd/internal/service/backends"
	"likectl/cmd/internal/service/backlogs"
	"likectl/migrate/tiermove"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/store"
	"likectl/tiers"
)

// open has the phases of opening a tier, for servers and commands alike. The caller closes t after a failure.
func (t *Tier) open(ctx context.Context) error {
	if err := t.openDatabases(ctx); err != nil {
		return err
	}
	// The store decides on the tier and the rules, unless a running migration has chosen them.
	if !t.Placed {
		if err := t.followStore(ctx); err != nil {
			return err
		}
	}
	// Check before the other stores are opened, so that a wrong configuration creates no topic and no spool.
	answered := t.Stores.Answered()
	if err := t.checkEarly(ctx, answered); err != nil {
		return err
	}
	// Below tier 4, a command needs only the databases.
	if t.options.Serve || t.Config.Needs().Registers {
		if err := t.openOthers(ctx); err != nil {
			return err
		}
	}
	if err := t.assemble(ctx); err != nil {
		return err
	}
	// A server can start while the first database is down. It makes the checks before it uses that database.
	if !answered {
		return t.deferChecks(ctx)
	}
	return t.sweepAfterTier1(ctx)
}

func (t *Tier) opener() *backends.Opener {
	return &backends.Opener{Config: t.Config, Serve: t.options.Serve, Log: t.log, Opened: &t.opened}
}

func (t *Tier) openDatabases(ctx context.Context) error {
	t.opened.Push("data folder", t.local.use(t.log))
	if t.Config.Postgres.DSN == "" {
		return t.openEmbedded(ctx)
	}
	return t.openPostgres(ctx)
}

func (t *Tier) openEmbedded(ctx context.Context) error {
	fillsFile := t.options.Restore || t.Placed
	if !fillsFile {
		if err := CheckOwnFile(ctx, t.Config); err != nil {
			return err
		}
	}
	if err := t.local.openFolder(ctx, t.Config); err != nil {
		return err
	}
	dir := t.local.dir
	db := t.local.db
	t.Stores = embeddedStores(db)
	if t.Config.Needs().Registers {
		t.Stores.Registers = db.EdgeRegisters()
		t.Stores.RegistersFound = true
	}
	t.Secret = dir.Secret()
	t.Backend = sqliteIn + dir.Path()
	return nil
}

// followStore takes the tier and the rules that the store has recorded. It may return a [reopenError].
func (t *Tier) followStore(ctx context.Context) error {
	if err := t.findSide(ctx, t.own); err != nil {
		return err
	}
	if err := t.checkLeftover(t.own); err != nil {
		return err
	}
	if !t.options.Serve && !t.options.Restore {
		if err := t.followFolder(ctx); err != nil {
			return err
		}
	}
	return t.followRules(ctx)
}

// checkEarly makes all checks if the first database has answered, and otherwise the one that cannot wait.
func (t *Tier) checkEarly(ctx context.Context, answered bool) error {
	if !answered {
		return t.checkSpoolByAddress(ctx)
	}
	if err := t.identify(ctx); err != nil {
		return err
	}
	return t.check(ctx)
}

// check refuses a configuration that contradicts the first database.
func (t *Tier) check(ctx context.Context) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s: %w", t.Backend, err)
		}
	}()
	if err := t.CheckRegions(ctx, t.options.Serve); err != nil {
		return err
	}
	if err := t.checkServable(ctx); err != nil {
		return err
	}
	register := t.options.Register && !t.following
	if register {
		if err := t.CheckIDs(ctx, t.options.Serve); err != nil {
			return err
		}
	}
	if err := t.CheckCounters(ctx, register); err != nil {
		return err
	}
	return t.CheckTypes(ctx, register)
}

// openOthers opens the tier's backends other than its databases. They may be down.
func (t *Tier) openOthers(ctx context.Context) error {
	needs := t.Config.Needs()
	serve := t.options.Serve
	if needs.Cache {
		if err := t.openCache(ctx); err != nil {
			return err
		}
	}
	if needs.Log {
		if err := t.openLog(ctx); err != nil {
			return err
		}
	}
	mayAggregate := !serve || t.Config.Has(config.RoleAggregator)
	if needs.Log && mayAggregate {
		if err := t.AddDeadLetters(ctx); err != nil {
			return err
		}
	}
	if needs.Registers && !t.onSQLite() {
		if err := t.openCassandra(ctx); err != nil {
			return err
		}
	}

	// Open the backends that only a server uses.
	if serve && needs.Regions {
		if err := t.openProbes(ctx); err != nil {
			return err
		}
		if err := t.openGlobal(ctx); err != nil {
			return err
		}
	}
	if serve && needs.Cache {
		if err := t.openSpool(ctx); err != nil {
			return err
		}
	}
	if serve && t.Config.Has(config.RoleAPI) {
		t.Stores.Replicas = t.opener().Replicas(ctx)
	}

	if needs.Regions {
		t.addPeers()
	}
	t.Backend = backends.Describe(t.Config, &t.Stores, t.Backend)
	return nil
}

// assemble starts the tier over the open stores, and then the parts that need it.
func (t *Tier) assemble(ctx context.Context) error {
	upstream := &backlogs.Upstream{Config: &t.Config, Stores: &t.Stores, Peers: &t.peers, SharesFolder: sharesFolder}
	if err := t.startTier(ctx, upstream); err != nil {
		return err
	}
	t.backlogs = t.newWaiter(upstream)
	t.derived = t.newCopies(t.backlogs)
	t.guardErasures(t.derived)

	needs := t.Config.Needs()
	if needs.Regions {
		if err := t.followTopology(ctx); err != nil {
			return err
		}
	}
	if err := t.openIDs(ctx); err != nil {
		return err
	}
	if t.options.Serve && needs.Cache && t.onSQLite() {
		disk, err := backends.Disk(ctx, t.Config.Data)
		if err != nil {
			return err
		}
		t.Backends = append(t.Backends, disk)
	}
	return nil
}

func (t *Tier) startTier(ctx context.Context, upstream *backlogs.Upstream) error {
	t.Stores.OtherLog = t.otherLog
	t.Stores.Upstream = upstream.OfUser
	t.Stores.Ends = func(ctx context.Context) ([]store.LogBounds, error) {
		_, ends, err := t.logEnds(ctx)
		return ends, err
	}
	o := tiers.Options{Serve: t.options.Serve, Hooks: t.options.Hooks, Log: t.log, Role: tiermove.Role(&t.Record), Migrating: t.Record.Active()}
	if t.Placed && o.Serve {
		o.Role = tiers.Standby
		o.Migrating = t.Migration().Active()
	}
	tier, err := tiers.Open(ctx, t.Config, t.Stores, o)
	if err != nil {
		return usageerr.Mark(err)
	}
	t.Tier = tier
	t.opened.Push("tier", tier.Close)
	return nil
}

// deferChecks queues the steps that need the first database. It counts as down until all have succeeded.
func (t *Tier) deferChecks(ctx context.Context) error {
	var steps []func(context.Context) error
	if !t.Config.Needs().Log {
		steps = append(steps, func(ctx context.Context) error { return backends.RequireSingleDatabase(ctx, t.shared) })
	}
	if t.isServer() && !t.Placed {
		steps = append(steps, t.CheckRules)
	}
	steps = append(steps, t.check, t.sweepAfterTier1)
	if t.Stores.Admit != nil { // so that the health checks fail for as long as writes are refused
		steps = append(steps, t.Stores.Admit)
	}
	steps = append(steps, t.identify)
	for _, step := range steps {
		if err := t.WhenAnswered(ctx, step); err != nil {
			return err
		}
	}
	return nil
}
