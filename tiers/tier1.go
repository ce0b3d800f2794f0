package tiers

import (
	"context"

	"likectl/pkg/base/batch"
	"likectl/pkg/base/clock"
	"likectl/pkg/config"
	"likectl/pkg/serving/writepath"
	"likectl/pkg/store"
	"likectl/tiers/tier1"
)

// Tiers 1 and 2 commit a write to the database before they acknowledge it.

func (t *Tier) startTier1(ctx context.Context, hooks writepath.Hooks) (err error) {
	db := t.Store
	clk := t.followClock(ctx, clock.New(tier1.InstanceID()), db, tier1.ClockEvery)
	if hooks.Flushed, err = t.watchStore(writeProbe(t.late.before(db.ProbeWrite)), t.late.before(pinged(db)), hooks.Flushed); err != nil {
		return err
	}
	service, err := tier1.Start(db, clk, Contract(t.stores.Engine), t.writes(), hooks) //nolint:contextcheck // batches outlive ctx; Close stops them
	if err != nil {
		return err
	}
	t.opened.Push("write path", service.Close)
	t.Service, t.Queued = t.withReplica(service), service.Queued
	return nil
}

func (t *Tier) writes() writepath.Config {
	w := writepath.Config{Issue: batching(t.cfg.Write), Replay: batching(t.cfg.Replay), Tally: batching(t.cfg.Tally), Retention: t.cfg.Events.Retention}
	w.Issue.Lanes = t.laneLimit()
	w.Width = t.newWriteWidth(0, writepath.LaneTime)
	if t.stores.Engine == Postgres { // SQLite runs one transaction at a time and never interrupts it
		w.Spread, w.Issue.Lead, w.Tally.Lead = true, true, true
	}
	return w
}

func pinged(edges store.Edges) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := edges.Now(ctx)
		return err
	}
}

func batching(b config.Batch) batch.Config {
	return batch.Config{Lanes: b.Lanes, MaxBatch: b.MaxBatch, MaxQueue: b.MaxQueue, FlushTimeout: b.Timeout}
}
