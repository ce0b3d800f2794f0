package reconcile

import (
	"context"

	"likectl/pkg/base/retry"
	"likectl/pkg/store"
)

// busyAuditor is an auditor with a costlier way to compare a counter that keeps changing.
type busyAuditor interface {
	AuditBusy(ctx context.Context, k store.Key) (d store.Drift, compared bool, err error)
}

// auditBusy tries again to compare the busy counters of an audit, and updates it.
func (w *Walk) auditBusy(ctx context.Context, audit *store.Audit) error {
	auditor, ok := w.auditor.(busyAuditor)
	if !ok || w.scheduled {
		return nil
	}
	busy := audit.Busy
	audit.Busy = nil
	for _, k := range busy {
		var d store.Drift
		var compared bool
		err := retry.Do(ctx, func() (err error) {
			d, compared, err = auditor.AuditBusy(ctx, k)
			return err
		})
		if err != nil {
			return err
		}
		if !compared {
			audit.Busy = append(audit.Busy, k)
			continue
		}
		audit.Checked++
		if d.Stored != d.Edges {
			audit.Drifts = append(audit.Drifts, d)
		}
	}
	return nil
}
