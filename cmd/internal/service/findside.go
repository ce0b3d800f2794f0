package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/store/sqlstore/tables"
)

// The configuration decides which tier a process opens. Once the service has been migrated, the
// migration record decides instead.

// findSide reads the migration record and sets t.Side to the tier that serves requests. It returns a [reopenError] if that tier
// needs another configuration. The databases must be open.
func (a *Assembly) findSide(ctx context.Context, own config.Config) (err error) {
	cfg := a.Config
	if a.Stores.Answered() {
		a.Migration.Record, err = migrate.Load(ctx, a.Migration.Registry)
	} else {
		text, _ := os.ReadFile(HintIn(cfg.Data)) // without this file, the configuration decides
		a.Migration.Record, _ = migrate.Parse(text)
		a.Stores.Admit = func(ctx context.Context) error {
			if err := a.Migration.confirmSide(ctx); err != nil {
				return err
			}
			return a.confirmTopic(ctx)
		}
	}
	if err != nil || !a.Migration.Record.Exists() {
		return err
	}

	side := planner.OpenSides(cfg, &a.Migration.Record)[0]
	if !planner.Matches(cfg, &a.Migration.Record, side) {
		if err := a.forwardRecord(ctx, cfg); errors.Is(err, errLostHandover) {
			return err
		} else if err != nil {
			// The error shows again when the other store is opened.
			a.log.Debug("the record of the migration was not passed on", "error", err)
		}
		moved, err := a.movedConfig(ctx, own)
		return cmp.Or[error](usageerr.Mark(err), &reopenError{moved})
	}

	missesDirectWrites := a.Migration.Record.Active() && (a.Migration.Record.Copies() || a.Migration.Record.Repartitions())
	if missesDirectWrites && !a.options.Serve && !a.options.Migrate {
		return usageerr.Errorf("a migration to %v is under way, and would miss what a command writes to the store directly; "+
			"go through a running server with --admin URL, or end it first: see `likectl migrate status`; nothing was changed", a.Migration.Record.Side(migrate.Target))
	}
	a.Migration.Side = side
	return nil
}

// WarnMoved logs how to update a configuration that a migration has made outdated.
func (a *Assembly) WarnMoved(own config.Config) {
	if a.Migration.Side.Embedded && a.Migration.Side.File == "" && own.Postgres.DSN == "" { // the data folder has all that a start needs
		return
	}
	was := planner.SideOf(own)
	otherTopic := was.Topic != a.Migration.Side.Topic && !was.Embedded
	if !a.Migration.Record.Active() && (was.Tier != a.Migration.Side.Tier || was.Embedded != a.Migration.Side.Embedded || otherTopic) {
		a.log.Warn(fmt.Sprintf("this service has been migrated and is served as %v, but the configuration does not match; %s", a.Migration.Side, planner.RestartAdvice(planner.Relocated(own, a.Migration.Side))))
	}
}

// AsSide returns t as a [planner.Tier], for use in a migration.
func (a *Assembly) AsSide() *planner.Tier {
	s := &planner.Tier{Tier: a.Tier, Side: a.Migration.Side, Config: a.Config, Stores: &a.Stores, Postgres: a.Postgres, OpenRegion: a.Regions.openOther}
	if e := a.Regions.embedded.Load(); e != nil {
		s.Embedded = e
	}
	return s
}

// forwardRecord copies the migration record to the store that should now serve, in case a crash interrupted the handover.
func (a *Assembly) forwardRecord(ctx context.Context, own config.Config) (err error) {
	side := a.Migration.Record.Side(a.Migration.Record.Serving())
	if !a.Migration.Record.Mixed() || side.Embedded == a.Migration.Side.Embedded {
		return nil
	}
	cfg, err := planner.Load(own, side)
	if err != nil {
		return err
	}
	next, err := a.OpenSide(ctx, cfg, side, Options{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, next.Close(context.WithoutCancel(ctx))) }()
	if note, err := next.Databases.Tables()[0].Note(ctx, tables.Closed); err != nil || note == "" {
		return err
	}
	if err := a.refuseLostHandover(ctx, next); err != nil {
		return err
	}
	return migrate.HandOver(ctx, a.Migration.Record, next.Migration.Registry)
}

// errLostHandover marks the error of [Assembly.refuseLostHandover].
var errLostHandover = errors.New("it is an incomplete copy, and is not served")

// refuseLostHandover fails if the next store has gone back to before its handover, as after a failover or a restore. This
// store is closed only once the next one has the record, so no crash leads to that state.
func (a *Assembly) refuseLostHandover(ctx context.Context, next *Assembly) error {
	closed, err := a.Databases.Tables()[0].Note(ctx, tables.Closed)
	if err != nil || closed == "" {
		return err
	}
	there, err := migrate.Load(ctx, next.Migration.Registry)
	if err != nil || there.Sequence >= a.Migration.Record.Sequence {
		return err
	}
	return lostHandover(next.Backend, a.Config.Data)
}

func lostHandover(database, data string) error {
	return usageerr.Errorf("%s has lost the end of the migration from the data folder %s, as after a failover or a restore, so %w; nothing was changed; "+
		"the old likes.db has all likes up to the cutover; see docs/migrate.md#a-target-that-lost-its-cutover", database, data, errLostHandover)
}
