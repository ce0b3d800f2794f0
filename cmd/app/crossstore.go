package app

import (
	"context"
	"errors"
	"fmt"

	"likectl/migrate"
	"likectl/migrate/sides"
	"likectl/pkg/config"
	"likectl/pkg/datadir"
	"likectl/pkg/store/tables"
	"likectl/tiers"
)

// crossStore returns the move between SQLite and Postgres.
func (h *host) crossStore(r *migrate.Record) (migrate.Move, error) {
	serving := h.serving.Load().tier
	var standby tables.Store
	if s := h.find(r.Side(r.Serving().Other())); s != nil {
		standby = s.tier.tables()[0]
	} else if r.BothOpen() {
		return nil, fmt.Errorf("%v is not open", r.Side(r.Serving().Other()))
	}
	return migrate.NewCrossStore(r, serving.tables()[0], standby, func(ctx context.Context, f func(tables.Store) error) error {
		cfg, err := sides.Config(h.s.cfg, r, r.Side(migrate.Target))
		if err != nil {
			return err
		}
		t := &Tier{log: h.s.log, local: h.local, side: r.Side(migrate.Target), placed: true}
		if err = t.open(ctx, cfg, tiers.Options{Log: h.s.log}, false); err == nil {
			err = f(t.tables()[0])
		}
		if err == nil {
			err = t.RecordIDs(ctx, serving.cfg.IDs.Text())
		}
		if err == nil && t.shared != nil { // so that tokens stay valid
			err = t.shared.ClaimSecret(ctx, datadir.Fingerprint(serving.Secret), true)
		}
		return errors.Join(err, t.Close(context.WithoutCancel(ctx)))
	}), nil
}

// takeOver hands the migration record and write access to the next stack, if it uses another store.
func (h *host) takeOver(ctx context.Context, r *migrate.Record, next *stack) error {
	if !r.Exclusive() || !r.BothOpen() {
		return nil
	}
	if err := migrate.HandOver(ctx, *r, next.tier.registry()); err != nil {
		return err
	}
	return migrate.TakeOver(ctx, next.tier.tables()[0], func() (tables.Store, error) {
		before, err := h.open(ctx, r, r.Side(r.Serving().Other()))
		if err != nil {
			return nil, err
		}
		return before.tier.tables()[0], nil
	})
}

// forwardRecord copies the migration record to the store that it names, in case a crash interrupted the handover.
func (t *Tier) forwardRecord(ctx context.Context, own config.Config) (err error) {
	side := t.record.Side(t.record.Serving())
	if !t.record.Mixed() || side.Embedded == t.side.Embedded {
		return nil
	}
	cfg, err := sides.Load(own, side)
	if err != nil {
		return err
	}
	next := &Tier{log: t.log, local: t.local, side: side, placed: true}
	defer func() { err = errors.Join(err, next.Close(context.WithoutCancel(ctx))) }()
	if err := next.open(ctx, cfg, tiers.Options{Log: t.log}, false); err != nil {
		return err
	}
	if note, err := next.tables()[0].Note(ctx, tables.Closed); err != nil || note == "" {
		return err
	}
	return migrate.HandOver(ctx, t.record, next.registry())
}
