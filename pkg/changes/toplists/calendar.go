package toplists

import (
	"context"
	"errors"
	"maps"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

// The windows follow the clock at once. Rows expire by the steady time, which ignores jumps of the clock, so the lists
// recover once a wrong clock is corrected.

var errClockSetBack = errors.New("the clock was set back")

// readClock returns the current minute, and updates steadyMinute.
func (w *worker) readClock(ctx context.Context) (int64, error) {
	now := w.Now()
	steady, err := w.steady.At(ctx, w.db.Tables(), "the top lists", now)
	w.steadyMinute = steady.Unix() / 60
	return now.Unix() / 60, err
}

// firstKeptDay returns the oldest day that has daily counts.
func (w *worker) firstKeptDay() int64 { return Year.firstDay(min(w.today, w.steadyMinute/dayMinutes)) }

// firstKeptMinute returns the oldest minute that has buckets.
func (w *worker) firstKeptMinute() int64 { return min(w.windows.now, w.steadyMinute) - minutes[Week] }

// followClock moves all windows to the current time. If the clock is slightly behind them, as when the job has moved to
// another instance, they stay where they are until it catches up.
func (w *worker) followClock(ctx context.Context) error {
	now, err := w.readClock(ctx)
	if err != nil {
		return err
	}
	if now+spanMinutes < w.windows.now {
		return errClockSetBack
	}
	if now > w.windows.now {
		if err := w.advance(ctx, now); err != nil {
			return err
		}
	}
	if today := w.windows.now / dayMinutes; today > w.today {
		if err := w.advanceDay(ctx, today); err != nil {
			return err
		}
	}
	return w.deleteOldDays(ctx)
}

// advanceDay moves the long windows to a later day. It recounts only the leaders and the items that may have risen, since
// no other item can enter a list.
func (w *worker) advanceDay(ctx context.Context, today int64) error {
	leading := w.leadingItems()
	changed := map[store.Key]bool{}
	shift := func(window Window, sign int64) func(itemDay, int64) {
		return func(d itemDay, n int64) {
			w.addToDaySum(windowKey{d.Key, window}, sign*n)
			_, weight := w.Scores.of(d.Key)
			if leading[d.Item] || sign > 0 || weight < 0 {
				changed[d.Key] = true
			}
		}
	}
	for window, length := range longDays {
		if err := w.walkDays(ctx, w.today+1, today, shift(window, 1)); err != nil {
			return err
		}
		if err := w.walkDays(ctx, w.today+1-length, today-length, shift(window, -1)); err != nil {
			return err
		}
	}
	w.today = today
	if err := w.recount(ctx, slices.Collect(maps.Keys(changed))); err != nil {
		return err
	}
	return w.publish(ctx, w.job.State.Cursor, outbox.Edit{})
}

// leadingItems returns the leaders of all long windows.
func (w *worker) leadingItems() map[likes.Item]bool {
	leading := map[likes.Item]bool{}
	for q := range w.leaders {
		if q.Window == AllTime {
			continue
		}
		for _, r := range w.rankingsOf(q) {
			for _, item := range r.items {
				leading[likes.Item{Type: q.Type, ID: item.ID}] = true
			}
		}
	}
	return leading
}

// walkDays visits the daily counts from the first to the last day.
func (w *worker) walkDays(ctx context.Context, first, last int64, visit func(itemDay, int64)) error {
	for after := (itemDay{day: first}).row(0); ; {
		keys, err := w.Feed.Databases[0].ScanDays(ctx, after, last, w.pageSize())
		if err != nil || len(keys) == 0 {
			return err
		}
		after = keys[len(keys)-1]
		rows, err := w.db.Tables().Get(ctx, tables.TopDays, keys)
		if err != nil {
			return err
		}
		for _, r := range rows {
			visit(itemDayOf(r))
		}
	}
}

// deleteOldDays deletes expired daily counts for as long as the time budget allows.
func (w *worker) deleteOldDays(ctx context.Context) error {
	first := w.firstKeptDay()
	for w.deletedUpTo.day < first && w.chores.Owed() == 0 {
		if err := w.chores.Time(func() error { return w.deletePageBefore(ctx, first) }); err != nil {
			return err
		}
	}
	return nil
}

// deletePageBefore deletes the next page of the daily counts from before a day.
func (w *worker) deletePageBefore(ctx context.Context, first int64) error {
	keys, err := w.Feed.Databases[0].ScanDays(ctx, w.deletedUpTo.row(0), first-1, w.pageSize())
	if err != nil {
		return err
	}

	w.deletedUpTo = itemDay{day: first}
	if len(keys) > 0 {
		w.deletedUpTo, _ = itemDayOf(keys[len(keys)-1])
	}
	return w.save(ctx, tables.Batch{Table: tables.TopDays, Delete: keys})
}
