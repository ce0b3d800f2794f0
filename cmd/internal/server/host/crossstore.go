package host

import (
	"context"
	"errors"
	"fmt"

	"likectl/cmd/internal/service"
	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/store/datadir"
	"likectl/pkg/store/sqlstore/profile"
	"likectl/pkg/store/sqlstore/tables"
)

// crossStore returns the move between SQLite and Postgres.
func (h *Host) crossStore(r *migrate.Record) (migrate.Move, error) {
	serving := h.Serving().Assembly
	var standby tables.Store
	if s := h.find(r.Side(r.Serving().Other())); s != nil {
		standby = s.Assembly.Databases.Tables()[0]
	} else if r.BothOpen() {
		return nil, fmt.Errorf("%v is not open", r.Side(r.Serving().Other()))
	}
	return migrate.NewCrossStore(r, serving.Databases.Tables()[0], standby, func(ctx context.Context, f func(tables.Store) error) error {
		cfg, err := planner.Config(h.Config, r, r.Side(migrate.Target))
		if err != nil {
			return err
		}
		a, err := serving.OpenSide(ctx, cfg, r.Side(migrate.Target), service.Options{})
		if err != nil {
			return err
		}
		if err = f(a.Databases.Tables()[0]); err == nil {
			err = copyRules(ctx, serving, a)
		}
		if err == nil && !a.Migration.Side.Embedded { // register the current secret, so that tokens stay valid
			err = a.Postgres[0].ClaimSecret(ctx, datadir.Fingerprint(serving.Secret), true)
		}
		return errors.Join(err, a.Close(context.WithoutCancel(ctx)))
	}), nil
}

// copyRules gives the target of a move the rules that the source has recorded.
func copyRules(ctx context.Context, from, to *service.Assembly) error {
	p, err := profile.Read(ctx, from.Databases.Tables()[0])
	if err != nil {
		return err
	}
	if from.Config.IDs.Text().Any() { // a store of an earlier release has no profile
		p.IDs = from.Config.IDs.Text()
	}
	// The target may have outdated rules from a time when it served.
	if err := profile.Replace(ctx, to.Databases.Tables()[0], func(old *profile.Profile) { old.SetRules(p.Rules()) }); err != nil {
		return err
	}
	return to.Databases.RecordRules(ctx, p.IDs, p.Counters, p.Policy)
}

// takeOver moves the migration record and write access to the store that is about to serve. It does so only in a move
// between SQLite and Postgres.
func (h *Host) takeOver(ctx context.Context, r *migrate.Record, next *Stack) error {
	if !r.Exclusive() || !r.BothOpen() {
		return nil
	}
	if err := migrate.HandOver(ctx, *r, next.Assembly.Migration.Registry); err != nil {
		return err
	}
	return migrate.TakeOver(ctx, next.Assembly.Databases.Tables()[0], func() (tables.Store, error) {
		before, err := h.open(ctx, r, r.Side(r.Serving().Other()))
		if err != nil {
			return nil, err
		}
		return before.Assembly.Databases.Tables()[0], copyRules(ctx, before.Assembly, next.Assembly) // a restart may have changed them
	})
}
