package app

import (
	"likectl/pkg/config"
	"likectl/pkg/reconcile"
	"likectl/pkg/store"
	"likectl/pkg/telemetry"
	"likectl/pkg/writepath"
)

// reconcileOnSchedule tracks recent writes, and returns a function that starts scheduled reconciliation. It returns
// nil for an instance without that role.
func reconcileOnSchedule(cfg config.Config, metrics *telemetry.Metrics, hooks *writepath.Hooks) (start func(*stack) error, err error) {
	if !cfg.Has(config.RoleReconciler) {
		return nil, nil
	}
	c := cfg.Reconcile
	recent, err := reconcile.NewRecent(cfg.Write.Lanes, c.Sample, c.BigFrom)
	if err != nil {
		return nil, err
	}
	others := hooks.Wrote
	hooks.Wrote = func(lane int, writes []store.Write, written []store.Written) {
		others(lane, writes, written)
		recent.Wrote(lane, writes, written)
	}
	return func(s *stack) error {
		schedule, err := reconcile.StartSchedule(reconcile.ScheduleConfig{
			Sample: c.Sample, Every: c.Every, Tolerance: c.Tolerance,
			BigEvery: c.BigEvery, BigTolerance: c.BigTolerance, PerSecond: c.MaxRate,
		}, reconcile.Deps{
			Auditor: s.Tier.Auditor, Sampler: s.Tier.Sampler, Turns: s.Tier.Turns, Recent: recent, Log: s.log,
			Cache: s.Tier.Cache, Drifted: metrics.Drifted, Reconciled: metrics.Reconciled, Cached: metrics.CacheCompared,
		})
		if err != nil {
			return err
		}
		s.Workers.Push("scheduled reconcile", schedule.Close)
		return nil
	}, nil
}
