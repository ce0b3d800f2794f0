package server

import (
	"likectl/pkg/base/batch"
	"likectl/pkg/config"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/store"
)

// trackRecent starts to track recently written counters, if the instance has the reconciler role.
func (s *Server) trackRecent() (err error) {
	if s.cfg.Has(config.RoleReconciler) {
		s.recent, err = reconcile.NewRecent(min(batch.FewestLanes, s.cfg.Reconcile.Sample), s.cfg.Reconcile.Sample, s.cfg.Reconcile.BigFrom)
		s.host.Hooks.Wrote = func(lane int, writes []store.Write, written []store.Written) {
			s.hot.Wrote(lane, writes, written)
			s.recent.Wrote(lane, writes, written)
		}
	}
	return err
}

func (s *stack) startReconciler() error {
	c, a := s.cfg.Reconcile, s.Assembly
	schedule, err := reconcile.StartSchedule(reconcile.ScheduleConfig{
		Sample: c.Sample, Every: c.Every, Tolerance: c.Tolerance,
		BigEvery: c.BigEvery, BigTolerance: c.BigTolerance, PerSecond: c.MaxRate,
	}, reconcile.Deps{
		Auditor: a.Tier.Auditor, Sampler: a.Tier.Sampler, Locks: a.Tier.JobLocks, Recent: s.recent, Log: s.log,
		Cache: a.Tier.Cache, Drifted: s.metrics.Drifted, Reconciled: s.metrics.Reconciled, Cached: s.metrics.CacheCompared,
	})
	if err == nil {
		s.Workers.Push("scheduled reconcile", schedule.Close)
	}
	return err
}
