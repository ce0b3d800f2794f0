package installation

import (
	"context"
	"fmt"

	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/store"
	"likectl/pkg/usage"
	"likectl/tiers"
)

// step is one part of opening a tier.
type step = func(context.Context) error

// when returns s if the condition is true, and nil otherwise. [inOrder] skips nil steps.
func when(needed bool, s step) step {
	if !needed {
		return nil
	}
	return s
}

// inOrder runs the steps that are not nil, until one fails.
func inOrder(ctx context.Context, steps ...step) (err error) {
	for _, s := range steps {
		if s != nil && err == nil {
			err = s(ctx)
		}
	}
	return err
}

func (t *Tier) openDatabases(ctx context.Context) error {
	t.opened.Push("data folder", t.local.use(t.log))
	if t.Config.Postgres.DSN == "" {
		return t.openEmbedded(ctx)
	}
	return t.openPostgres(ctx)
}

// check refuses a configuration that contradicts the first database.
func (t *Tier) check(ctx context.Context) error {
	o := t.options
	o.Register = o.Register && !t.following
	if err := inOrder(ctx, when(!o.Restore && !t.Placed, func(ctx context.Context) error { return refuseClosed(ctx, &t.Record, t.Tables()[0]) }),
		func(ctx context.Context) error { return t.CheckRegions(ctx, o.Serve) },
		when(o.Register, func(ctx context.Context) error { return t.CheckIDs(ctx, o.Serve) }),
		func(ctx context.Context) error { return t.CheckCounters(ctx, o.Register) },
		func(ctx context.Context) error { return t.CheckTypes(ctx, o.Register) },
	); err != nil {
		return fmt.Errorf("%s: %w", t.Backend, err)
	}
	return nil
}

// openRest opens the remaining stores and the tier, once the databases are open. Opening those stores creates topics and
// a spool, which a wrong configuration should not do. So if the first database is up, openRest checks the configuration
// before it opens anything.
func (t *Tier) openRest(ctx context.Context) error {
	answered, needs := t.Stores.Answered(), t.Config.Needs()
	t.Stores.OtherLog, t.Stores.Upstream, t.Stores.Ends = t.otherLog, t.userBacklog, func(ctx context.Context) ([]store.LogBounds, error) {
		_, ends, err := t.logEnds(ctx)
		return ends, err
	}
	return inOrder(ctx, when(answered, t.check),
		when(t.options.Serve || needs.Registers, t.openOthers), // below tier 4, a command needs only the databases
		t.assemble, when(needs.Regions, t.followTopology), t.openIDs,
		when(t.options.Serve && needs.Cache && t.onSQLite(), t.watchDisk),
		when(!answered && !needs.Log, func(ctx context.Context) error { return t.WhenAnswered(ctx, t.requireSingleDatabase) }),
		when(!answered && t.isServer() && !t.Placed, func(ctx context.Context) error { return t.WhenAnswered(ctx, t.CheckRules) }),
		when(!answered, func(ctx context.Context) error { return t.WhenAnswered(ctx, t.check) }),
		when(needs.Cache, t.sweepAfterTier1),
		// Health checks report the first database as down for as long as writes are refused.
		when(!answered && t.Stores.Admit != nil, func(ctx context.Context) error { return t.WhenAnswered(ctx, t.Stores.Admit) }))
}

func (t *Tier) assemble(ctx context.Context) (err error) {
	o := tiers.Options{Serve: t.options.Serve, Hooks: t.options.Hooks, Log: t.log, Role: sides.Role(&t.Record), Migrating: t.Record.Active()}
	if t.Placed && o.Serve {
		o.Role, o.Migrating = tiers.Standby, t.Migration().Active()
	}
	if t.Tier, err = tiers.Open(ctx, t.Config, t.Stores, o); err == nil {
		t.opened.Push("tier", t.Tier.Close)
		t.Erasures = checkedErasures{t.Erasures, t}
		t.watchCopies()
	}
	return usage.Mark(err)
}

// openOthers opens the tier's backends other than its databases. They may be down.
func (t *Tier) openOthers(ctx context.Context) error {
	needs, serve := t.Config.Needs(), t.options.Serve
	return inOrder(ctx, when(needs.Cache, t.openCache),
		when(needs.Log, t.openLog),
		when(needs.Log && (!serve || t.Config.Has(config.RoleAggregator)), t.openDeadLetters),
		when(needs.Registers && t.Stores.Registers == nil, t.openCassandra),
		when(needs.Regions && serve, t.openProbes),
		when(needs.Regions && serve, t.openGlobal),
		when(needs.Cache && serve, t.openSpool),
		when(serve && t.Config.Has(config.RoleAPI), t.openReplicas),
		when(needs.Regions, t.addPeers), t.nameBackends)
}

// nameBackends adds the names of the log and the cache to t.Backend.
func (t *Tier) nameBackends(context.Context) error {
	switch needs := t.Config.Needs(); {
	case needs.Log:
		if t.Backend = fmt.Sprintf("%v, %s, %v", t.Stores.Log, t.Backend, t.Stores.Cache); t.Config.Embedded {
			t.Backend += " (kafka and redis are in-process substitutes, not for production)"
			if needs.Registers {
				t.Backend += "; SQLite stands in for Cassandra"
			}
		}
	case needs.Cache:
		if t.Backend += " behind " + t.Stores.Cache.String(); len(t.Config.Redis.Addrs) == 0 {
			t.Backend += " (an in-process substitute, not for production)"
		}
	}
	return nil
}

func (t *Tier) openEmbedded(ctx context.Context) error {
	if err := t.local.openFolder(ctx, t.Config); err != nil {
		return err
	}
	dir, db := t.local.dir, t.local.db
	t.Stores = embeddedStores(db)
	if t.Config.Needs().Registers {
		t.Stores.Registers, t.Stores.RegistersFound = db.EdgeRegisters(), true
	}
	t.Secret = dir.Secret()
	t.Backend = sqliteIn + dir.Path()
	return nil
}

// closeWithin waits for a store to close, but gives up when the context ends. There is no need to wait for
// a hung server, since every acknowledged write is committed.
func closeWithin(ctx context.Context, closeStore func() error) error {
	closed := make(chan error, 1)
	go func() { closed <- closeStore() }()
	select {
	case err := <-closed:
		return err
	case <-ctx.Done():
		return fmt.Errorf("connections not closed in time: %w", ctx.Err())
	}
}
