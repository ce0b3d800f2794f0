package changes

import (
	"context"
	"time"

	"likectl/pkg/base/clock"
	"likectl/pkg/base/pace"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

const (
	// cleanOneIn and cleanBurst limit deleting and anonymizing to a fifth of the time, once they have worked for a second.
	cleanOneIn, cleanBurst = 5, time.Second
	// cleanStep is the number of rows in a step. They have up to 25 kB each, and on SQLite likes wait for the step.
	cleanStep = 100
)

// newCleanBudget returns the time budget for one kind of cleanup.
func newCleanBudget() *pace.Share { return &pace.Share{OneIn: cleanOneIn, Burst: cleanBurst} }

// oldestKept returns the stamp before which a page has expired.
func (f *Feed) oldestKept(ctx context.Context) (int64, error) {
	now, err := f.steady.At(ctx, f.Databases[0].Tables(), "the change feed", time.Now())
	return now.Add(-f.Retention).UnixMicro(), err
}

// fromWrongClock reports whether a stamp is too far ahead to be explained by skew.
func fromWrongClock(stamp int64) bool { return time.Until(time.UnixMicro(stamp)) > clock.MaxGap }

// nextStamp returns the stamp of a new page. Stamps only go back when a wrong clock has been corrected.
func nextStamp(last int64) int64 {
	now := time.Now().UnixMicro()
	if fromWrongClock(last) {
		return now
	}
	return max(last, now)
}

// trimmer deletes the pages that are older than the retention. A page from a wrong clock goes with the next expired one.
type trimmer struct {
	job    *Job[cleaner]
	budget *pace.Share
	// skipped is the last page from a wrong clock, without its entries.
	skipped page
}

func (t *trimmer) trim(ctx context.Context) error {
	f := t.job.feed
	oldest, err := f.oldestKept(ctx)
	if err != nil {
		return err
	}
	rest := outbox.All(tables.ChangePages)
	if fromWrongClock(t.skipped.stamp) { // otherwise it was this clock that was wrong
		rest.From = t.skipped.end + 1
	}

	// Most calls find nothing expired, so the first step reads a single page.
	for limit, more := 1, true; more; limit = min(8*limit, cleanStep) {
		err := t.budget.Do(ctx, func() (err error) {
			more, err = t.deleteExpired(ctx, &rest, limit, oldest)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// deleteExpired reads the first pages in rest, and deletes the expired ones. If more may follow, it advances rest and
// reports true.
func (t *trimmer) deleteExpired(ctx context.Context, rest *outbox.Range, limit int, oldest int64) (more bool, _ error) {
	rows, err := t.job.feed.Databases[0].ReadRows(ctx, *rest, limit)
	if err != nil {
		return false, err
	}

	expired, passed := t.lastExpired(rows, oldest)
	if expired > 0 {
		err = t.job.Save(ctx, outbox.Edit{Delete: []outbox.Range{{Table: tables.ChangePages, To: expired}}})
	}
	if err != nil || passed < limit {
		return false, err
	}
	rest.From = rows[limit-1].ID + 1
	return true, nil
}

// lastExpired returns the id of the last expired page or 0, and the number of pages before the first that must stay.
func (t *trimmer) lastExpired(rows []outbox.Row, oldest int64) (id int64, passed int) {
	for i, row := range rows {
		switch p := pageOf(row); {
		case p.stamp < oldest:
			id = p.end
		case fromWrongClock(p.stamp):
			t.skipped = page{end: p.end, stamp: p.stamp}
		default:
			return id, i
		}
	}
	return id, len(rows)
}

// Empty deletes all rows of derived tables in paced steps, from the lowest id on. Each step also saves the job's state.
func (j *Job[S]) Empty(ctx context.Context, all ...*tables.Table) error {
	budget := newCleanBudget()
	for _, table := range all {
		err := j.feed.inSteps(ctx, budget, outbox.All(table), func(rows []outbox.Row) error {
			step := outbox.Range{Table: table, From: rows[0].ID, To: rows[len(rows)-1].ID}
			return j.Save(ctx, outbox.Edit{Delete: []outbox.Range{step}})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// inSteps visits a range of the first database, cleanStep rows at a time. It rests between steps to keep to the time budget.
func (f *Feed) inSteps(ctx context.Context, budget *pace.Share, r outbox.Range, visit func([]outbox.Row) error) error {
	for {
		var rows []outbox.Row
		err := budget.Do(ctx, func() (err error) {
			rows, err = f.Databases[0].ReadRows(ctx, r, cleanStep)
			if err != nil || len(rows) == 0 {
				return err
			}
			return visit(rows)
		})
		if err != nil || len(rows) < cleanStep {
			return err
		}
		r.From = rows[len(rows)-1].ID + 1
	}
}
