package toplists

import (
	"context"
	"time"

	"likectl/pkg/base/progress/forecast"
	"likectl/pkg/base/retry"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

// refillAfter is the wait before a fill that was refused is tried again.
const refillAfter = time.Hour

// forecastScan returns the forecast for scanning all edges and events. Afterwards the fill reads the changes made since
// its start, so it must end within the feed's retention.
func (w *worker) forecastScan(ctx context.Context, s Stores) (*forecast.Scan, error) {
	scan := &forecast.Scan{Limit: forecast.Limit{
		Time: w.Feed.Retention, Name: "changes.retention",
		Advice: "raise it on all instances until the lists are filled, or turn top.enabled off",
	}}
	if w.Feed.Alone { // SQLite has no statistics
		return scan, nil
	}
	total := tables.EstimateScan(ctx, s.Registers)
	scanned := []*tables.Table{tables.Events}
	if s.Registers == nil {
		scanned = append(scanned, tables.Edges)
	}
	for _, db := range w.Feed.Databases {
		for _, t := range scanned {
			n, err := db.Tables().Estimate(ctx, t)
			if err != nil {
				return nil, err
			}
			total += n
		}
	}
	scan.Expect(total)
	return scan, nil
}

func (w *worker) logProgress(scan *forecast.Scan) {
	done, total := scan.Rows()
	attributes := []any{"rows_read", done}
	if left := scan.Left(); left > 0 {
		attributes = append(attributes, "rows_expected", total, "time_left", forecast.Text(left))
	}
	w.Feed.Log.Info("filling the top lists", attributes...)
}

// giveUpFill reports a refused fill, and keeps the job's lease so that no other instance repeats the attempt at once.
func (w *worker) giveUpFill(ctx context.Context, refusal error) error {
	w.Feed.Log.Error("the top lists are not filled, and answer 503; likes are not affected", "error", refusal, "next_attempt_in", refillAfter)
	w.job.Behind(time.Now())
	if err := w.job.Save(ctx, outbox.Edit{Delete: []outbox.Range{staged}}); err != nil {
		return err
	}
	return retry.Sleep(ctx, refillAfter)
}
