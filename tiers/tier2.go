package tiers

import (
	"cmp"
	"context"

	"likectl/pkg/base/breaker"
	"likectl/pkg/base/clock"
	"likectl/tiers/tier1"
	"likectl/tiers/tier2"
)

// startTier2 starts the tier 2 service. It succeeds even if Redis or the database is down.
func (t *Tier) startTier2(ctx context.Context, hooks tier2.Hooks) error {
	cfg, s := t.cfg, t.stores
	reference := &admittedClock{Edges: s.All, admit: t.late.finished}
	clk := t.followClock(ctx, clock.New(tier1.InstanceID()), reference, tier1.ClockEvery)

	unchecked := messageIf(t.late.pending.Load, "this instance has not used the database since it started, so likes and most reads get 503; its spool is kept")
	full := messageIf(s.Spool.Full, "the spool or its disk is full (spool.max_entries, spool.max_bytes): further likes are refused with 503, "+
		"those that were accepted are applied when it is back")
	primary, done, err := t.guardDatabase(s.All, breaker.BackendConfig{
		Name: string(s.Engine),
		Means: "likes are spooled on this machine and answered 202 accepted, applied when it is back; reads return the last known values, marked stale, " +
			"or 503 if none is cached; this lasts for visibility.stale, " + cfg.Visibility.Stale.String(),
		Instead: func() string { return cmp.Or(unchecked(), full(), t.visibilityOutage()) },
		// Detect a hung database before the running commits time out, so that the likes queued behind them
		// reach the spool while their callers are still waiting.
		Probe: t.late.before(pinged(s.All)),
	})
	if err != nil {
		return err
	}
	// As in markHealthy; but after a start during an outage, this opens the breaker until the probe has run the checks.
	_ = primary.Do(ctx, t.late.finished)

	cache, err := t.guardCache("counts and memberships are read from the database, exact and slower; nothing is lost",
		messageIf(func() bool { return !primary.Up() }, "if the database is down too, only values cached in this process or held by a replica can be read; nothing is lost"))
	if err != nil {
		return err
	}

	deps := tier2.Deps{
		Primary: reportingStore{roleStore{s.All, &t.role}, done}, Cache: roleCache{s.Cache, &t.role}, Clock: clk, Spool: roleSpool{s.Spool, &t.role},
		Stored: s.Databases[0], SetSource: s.Databases[0], SetCache: roleSets{s.Cache, &t.role},
		PrimaryBreaker: primary, CacheBreaker: cache,
	}
	replica, err := t.addDatabase(primary)
	if err != nil {
		return err
	}
	if replica != nil {
		deps.Replica, deps.ReplicaAsOf = replica, replica.Complete
	}

	service, err := tier2.Start(deps, Tier2(), //nolint:contextcheck // batches outlive ctx; Close stops them
		tier2.Config{Writes: t.writes(), LocalCounters: t.localCounters(), LocalBytes: int64(cfg.Near.MaxBytes), LocalFresh: cfg.Near.Fresh, LocalItems: cfg.Near.Items()}, hooks)
	if err != nil {
		return err
	}
	t.opened.Push("write path", service.Close)

	t.Service = outwaiting{service, clk, &t.role}
	t.Queued = service.Queued
	t.Spool = s.Spool
	t.Guarded = primary.Do
	t.Cache = service
	return nil
}

// localCounters returns near.entries, capped so that counters use at most about half of near.max_bytes.
func (t *Tier) localCounters() int { return max(min(t.cfg.Near.Entries, t.cfg.Near.MaxBytes/512), 1) }
