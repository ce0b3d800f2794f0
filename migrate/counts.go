package migrate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"likectl/migrate/internal/ranges"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// auditPage is the maximum number of counts compared at a time. The last page of a key range reads past the end of that
// range, which wastes work. To keep the waste small for a short range, the page size starts at firstAuditPage and grows.
const auditPage, firstAuditPage = 500, 8

// splitAuditor is an auditor whose edges and counts are in different stores. Its Audit method scans the counts first, and
// then looks for items that have edges but no count (AuditUncounted). In that second phase, the cursor has a negative
// Counter.
type splitAuditor interface {
	EdgeRegisters() store.Registers
	AuditUncounted(ctx context.Context, r store.Registers, after store.Key, limit int) (store.Audit, error)
}

// VerifyCounts compares every count of a store with its edges. If v.Repair is set, it corrects the wrong counts.
func VerifyCounts(ctx context.Context, j *Job, a store.Auditor, v *Verification) error {
	err := compareCounts(ctx, j, a, v)
	return cmp.Or(err, reconcile.FinishRepairs(ctx, a))
}

func compareCounts(ctx context.Context, j *Job, a store.Auditor, v *Verification) error {
	total, err := a.Estimate(ctx)
	if err != nil {
		return err
	}
	j.Begin(ctx, workComparingCounts, 0, max(total, v.Counts)) // the other tier may have been recounted already
	before := v.Checked
	defer func() { v.Counts += v.Checked - before }()
	v.audits++

	split, isSplit := a.(splitAuditor)
	nextPage := a.Audit
	scan := readAhead(ctx, a, j.Record.MaxRate)
	if scan != nil {
		defer scan.Close()
		nextPage = scan.Audit
	}

	counts := auditing(fmt.Sprint("counts ", v.audits), a, v.Repair, func(ctx context.Context, k ranges.Keys, done int64) (store.Audit, error) {
		limit := auditPage
		if k.Last != nil {
			limit = min(limit, firstAuditPage+int(done/4))
		}
		page, err := nextPage(ctx, keyOf(k.After), limit)

		// Cut the page at the end of the range.
		beyond := func(key store.Key) bool { return k.Last != nil && key.Compare(keyOf(k.Last)) > 0 }
		if i := slices.IndexFunc(page.Keys, beyond); i >= 0 {
			page.Checked = i
			page.Drifts = slices.DeleteFunc(page.Drifts, func(d store.Drift) bool { return beyond(d.Key) })
		}
		if beyond(page.Next) || (isSplit && page.Next.Counter < 0) {
			page.Next = store.Key{}
		}
		return page, err
	})
	if scan != nil {
		counts.Divide = nil // each instance would read the whole table for its ranges
	}
	if err := j.Compare(ctx, v, counts); err != nil || !isSplit {
		return err
	}

	// Look for items that have edges but no count.
	j.Begin(ctx, workComparingCounts, 0, 0)
	name := fmt.Sprint("uncounted items ", v.audits)
	uncounted := auditing(name, a, v.Repair, func(ctx context.Context, k ranges.Keys, _ int64) (store.Audit, error) {
		return split.AuditUncounted(ctx, ranges.PartOf(split.EdgeRegisters(), k.Range), keyOf(k.After), auditPage)
	})
	uncounted.Divide = ranges.ByToken(split.EdgeRegisters())
	return j.Compare(ctx, v, uncounted)
}

// MayReadAhead reports whether a migration at a rate may read whole tables in sequence. Such a read cannot be paced, so a user
// who lowers the rate gets reads by key instead.
func MayReadAhead(maxRate int) bool { return maxRate >= DefaultMaxRate }

// readAhead begins a sequential scan, or returns nil if the store or the rate allows none.
func readAhead(ctx context.Context, a store.Auditor, maxRate int) store.EdgeScan {
	if !MayReadAhead(maxRate) {
		return nil
	}
	return store.BeginScan(ctx, a, 0)
}

func keyOf(r *tables.Row) store.Key { return tables.CountOf(*cmp.Or(r, &tables.Row{})).Key }

func rowOf(k store.Key) tables.Row { return tables.CountRow(store.Counted{Key: k}) }

// auditing returns the work that calls audit for each page and reports the drifts. The last argument of audit
// is the number of rows already checked in the range.
func auditing(name string, a store.Auditor, repair bool, audit func(ctx context.Context, k ranges.Keys, done int64) (store.Audit, error)) ranges.Work {
	sample := func(ctx context.Context, n int) (_ []tables.Row, err error) {
		var keys []store.Key
		if s, ok := a.(store.Sampler); ok {
			keys, err = s.Sample(ctx, n)
		}
		slices.SortFunc(keys, store.Key.Compare)
		return tables.Map(keys, rowOf), err
	}
	return ranges.Keyed(name, []ranges.Sample{sample}, func(ctx context.Context, k ranges.Keys, t *ranges.Totals) (next *tables.Row, err error) {
		page, err := audit(ctx, k, t.Rows)
		if err != nil {
			return nil, err
		}
		if repair {
			if err := reconcile.RepairAll(ctx, a, page.Drifts); err != nil {
				return nil, err
			}
		}
		for _, d := range page.Drifts {
			t.Found(repair, "%s: the count is %d, but there are %d edges (%s)", Describe(likes.Edge{Counter: d.Counter, Item: d.Item}),
				d.Stored, d.Edges, reconcile.Found{Drift: d}.Cause())
		}
		t.Rows += int64(page.Checked)
		if page.Next != (store.Key{}) {
			next = new(rowOf(page.Next))
		}
		return next, nil
	})
}
