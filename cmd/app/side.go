package app

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"likectl/cmd/cli"
	"likectl/migrate"
	"likectl/migrate/sides"
	"likectl/pkg/config"
)

// The configuration decides which tier a process opens. Once the service has been migrated, the
// migration record decides instead.

// hintIn returns the path of an instance's copy of the record, for a start without the database.
func hintIn(data string) string { return filepath.Join(data, "migration.last.json") }

// registry returns where the tier's service keeps its migrations.
func (t *Tier) registry() migrate.Registry {
	if t.shared != nil {
		return t.shared
	}
	return t.local.registry
}

// movedError means that a migration has moved the service away from the configured tier.
type movedError struct{ record migrate.Record }

func (e *movedError) Error() string {
	return fmt.Sprintf("the service has been migrated to %v", e.record.Side(e.record.Serving()))
}

// findSide reads the record once the databases are open, and adopts the side that serves.
func (t *Tier) findSide(ctx context.Context, cfg config.Config, serve bool) (err error) {
	if t.stores.Answered() {
		t.record, err = migrate.Load(ctx, t.registry())
	} else {
		text, _ := os.ReadFile(hintIn(cfg.Data)) // fall back to the configuration
		t.record, _ = migrate.Parse(text)
	}
	if err != nil || !t.record.Exists() {
		return err
	}
	side := sides.Open(cfg, &t.record)[0]
	if !sides.Matches(cfg, &t.record, side) {
		if err := t.forwardRecord(ctx, cfg); err != nil {
			t.log.Debug("the record of the migration was not passed on", "error", err) // opening that store reports it
		}
		return &movedError{t.record}
	}
	if !serve && t.record.Active() && (t.record.Copies() || t.record.Repartitions()) && !t.forMigrate {
		return cli.Usagef("a migration to %v is under way, and would miss what a command writes to the store directly; "+
			"go through a running server with --admin URL, or wait until it has finished; nothing was changed", t.record.Side(migrate.Target))
	}
	t.side = side
	return nil
}

// warnMoved logs how to update a configuration that a migration has made outdated.
func (t *Tier) warnMoved(own config.Config) {
	if was := sides.Of(own); !t.record.Active() && (was.Tier != t.side.Tier || was.Embedded != t.side.Embedded || was.Topic != t.side.Topic && !was.Embedded) {
		t.log.Warn(fmt.Sprintf("this service has been migrated and is served as %v, but the configuration is that of %v; %s", t.side, was, sides.RestartAdvice(t.side)))
	}
}

func (t *Tier) asSide() *sides.Tier {
	s := &sides.Tier{Tier: t.Tier, Side: t.side, Config: t.cfg, Stores: &t.stores, Postgres: t.postgres, OpenRegion: t.openOther}
	if e := t.embedded.Load(); e != nil {
		s.Embedded = e
	}
	return s
}
