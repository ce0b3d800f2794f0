package reconcile

import (
	"context"
	"fmt"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/store"
)

// RepairAll repairs wrong counters, in batches if the auditor can. [FinishRepairs] must follow the last call.
func RepairAll(ctx context.Context, a store.Auditor, wrong []store.Drift) error {
	keys := make([]store.Key, len(wrong))
	for i, d := range wrong {
		keys[i] = d.Key
	}
	if batches, ok := a.(store.BatchRepairer); ok {
		return batches.RepairAll(ctx, keys)
	}
	for _, k := range keys {
		if _, err := a.Repair(ctx, k); err != nil {
			return err
		}
	}
	return nil
}

// FinishRepairs ends a series of repairs. Call it even if a repair has failed.
func FinishRepairs(ctx context.Context, a store.Auditor) error {
	if batches, ok := a.(store.BatchRepairer); ok {
		return batches.FinishRepairs(ctx)
	}
	return nil
}

// handleDrifts repairs wrong counters and reports them. In a dry run, it only reports them.
func (w *Walk) handleDrifts(ctx context.Context, wrong []store.Drift) (err error) {
	began := time.Now()
	defer func() { w.repairing += time.Since(began) }()
	_, batches := w.auditor.(store.BatchRepairer)
	together := batches && !w.config.DryRun
	if together {
		if err := retry.Do(ctx, func() error { return RepairAll(ctx, w.auditor, wrong) }); err != nil {
			return fmt.Errorf("repair %d counters: %w", len(wrong), err)
		}
	}
	for _, d := range wrong {
		f := Found{Drift: d, Repaired: together, RightAt: w.config.RightAt}
		for n := 0; n < repairs && !w.config.DryRun && !f.Repaired; n++ {
			f.Repaired, err = w.repair(ctx, d)
			if err != nil {
				return err
			}
		}
		w.sum.Drifted++
		w.sum.Magnitude += max(f.Difference(), -f.Difference())
		if f.Repaired {
			w.sum.Repaired++
		}
		if err := w.found(f); err != nil {
			return err
		}
	}
	return nil
}

// repair repairs one counter, and reports whether it is right afterwards.
func (w *Walk) repair(ctx context.Context, d store.Drift) (bool, error) {
	var after store.Audit
	// A repair is safe to retry, because each attempt measures the difference again.
	err := retry.Do(ctx, func() (err error) {
		if _, err := w.auditor.Repair(ctx, d.Key); err != nil {
			return err
		}
		after, err = w.auditor.AuditItem(ctx, []store.Key{d.Key})
		return err
	})
	if err != nil {
		return false, fmt.Errorf("repair the %v of item %d:%d (stored %d, edges %d): %w", d.Counter, d.Item.Type, d.Item.ID, d.Stored, d.Edges, err)
	}
	return len(after.Drifts) == 0, nil
}

// recountingAuditor is an auditor that remembers when it needs a full scan.
type recountingAuditor interface {
	CheckedAll(ctx context.Context, began time.Time) error
}

// recordFullScan tells the auditor that a full scan has ended, if that scan has left all counters right.
func (w *Walk) recordFullScan(ctx context.Context) error {
	a, ok := w.auditor.(recountingAuditor)
	allRight := w.sum.Drifted == w.sum.Repaired && w.sum.Busy == 0
	if !ok || !allRight || w.config.DryRun {
		return nil
	}
	return a.CheckedAll(ctx, w.Began())
}
