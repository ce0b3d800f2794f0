package top

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"likectl/pkg/changes"
	"likectl/pkg/internal/capped"
	"likectl/pkg/likes"
	"likectl/pkg/progress/forecast"
	"likectl/pkg/retry"
	"likectl/pkg/store"
	"likectl/pkg/store/outbox"
	"likectl/pkg/store/tables"
)

const (
	// maxStep is how many entries of the feed are counted in one transaction.
	maxStep = 100_000
	// A step ends early once it changes this many daily counts. Large steps recount a popular item less often, but on
	// SQLite likes wait for the step's write.
	maxStepDays, maxEmbeddedStepDays = 20_000, 2000
)

// worker updates the lists. It runs on only one instance at a time.
type worker struct {
	*Lists
	job     *changes.Job[progress]
	db      changes.Database
	windows windows
	// today is the last day of the long windows.
	today int64
	// leaders holds the lists of the trackedWindows.
	leaders map[Query]*ranking
	// pending holds the current step's changes to the long windows, which the stored daily counts still lack.
	pending map[windowKey]int64
	// daySums holds some sums of the stored daily counts, as of today.
	daySums *capped.Map[windowKey, int64]
	// stored holds the encoded lists as they are in the database, keyed by row id.
	stored map[int64][]byte
	// ranking is how long it took to compute the lists last time.
	ranking time.Duration
	// omitted holds the deleted and hidden items of each crowded board.
	omitted   map[Board]map[likes.ItemID]bool
	nextSweep time.Time
}

// Run keeps the lists current until the context ends.
func (l *Lists) Run(ctx context.Context) {
	changes.RunJob(ctx, l.Feed, changes.TopJob, "top lists", func(ctx context.Context, j *changes.Job[progress]) error {
		w := &worker{Lists: l, job: j, db: l.Feed.Databases[0], today: j.State.Day, leaders: map[Query]*ranking{}, stored: map[int64][]byte{}}
		w.daySums = capped.New[windowKey, int64](maxDaySums, nil)
		err := w.load(ctx)
		for err == nil {
			var more bool
			if more, err = w.step(ctx); err == nil && !more {
				j.Behind(time.Now())
				j.Succeeded(ctx)
				err = retry.Sleep(ctx, min(max(time.Second, 50*w.ranking), 15*time.Second))
			}
		}
		if errors.Is(err, forecast.ErrTooSlow) {
			return w.giveUpFill(ctx, err)
		}
		if errors.Is(err, changes.ErrExpired) { // clear the cursor, so that the next run rebuilds the lists
			j.State.Cursor = changes.Cursor{}
			return j.Save(ctx, outbox.Edit{})
		}
		return err
	})
}

func (w *worker) load(ctx context.Context) error {
	w.omitted = map[Board]map[likes.ItemID]bool{}
	for _, b := range w.job.State.Crowded {
		w.omitted[b] = map[likes.ItemID]bool{}
	}
	err := outbox.Walk(ctx, w.db, outbox.All(tables.TopLists), func(r outbox.Row) error {
		if w.stored[r.ID] = r.Data; queryOf(r.ID).Window >= AllTime {
			w.leaders[queryOf(r.ID)] = new(decodeRanking(r.Data))
		}
		return nil
	})
	if err == nil && (w.job.State.Cursor == changes.Cursor{} || w.today == 0) {
		return w.fill(ctx)
	} else if err != nil {
		return err
	}
	sameSettings := maps.Equal(w.job.State.StartingTotals, w.Feed.StartingTotals) && maps.EqualFunc(w.job.State.Scores, w.Scores, maps.Equal)
	if err := w.loadWindows(ctx, w.minute()); err != nil || len(w.omitted) == 0 && sameSettings {
		return err
	}
	for b := range w.omitted {
		if err := w.clearBoard(ctx, b); err != nil {
			return err
		}
	}
	// The previous worker has omitted items, or a setting has changed the counts.
	if err := w.recountAll(ctx); err != nil {
		return err
	}
	return w.publish(ctx, w.job.State.Cursor, outbox.Edit{})
}

// step applies the next entries of the change feed to the lists, and reports whether the feed has more.
func (w *worker) step(ctx context.Context) (more bool, err error) {
	if now := w.minute(); now > w.windows.now {
		if err := w.advance(ctx, now); err != nil {
			return false, err
		}
	}
	if today := w.windows.now / dayMinutes; today > w.today {
		if err := w.advanceDay(ctx, today); err != nil {
			return false, err
		}
	}
	if err := w.sweep(ctx); err != nil {
		return false, err
	}
	d, next, more, err := w.readFeed(ctx)
	if err != nil || next == w.job.State.Cursor && w.job.State.Minute == w.windows.now && len(w.windows.dirty) == 0 {
		return false, err
	}
	for b, n := range d.buckets {
		w.windows.count(b, n, never)
	}
	w.setPending(d.days)
	if err := w.recount(ctx, slices.Collect(maps.Keys(d.touched))); err != nil {
		return false, err
	}
	edit := outbox.Edit{Put: w.bucketRows(d.buckets)}
	err = w.editDays(ctx, d.days, add, func(_ context.Context, b tables.Batch) error { edit.Batches = append(edit.Batches, b); return nil })
	if err != nil {
		return false, err
	}
	return more, w.publish(ctx, next, edit)
}

// delta is the sum of some entries of the feed.
type delta struct {
	buckets map[bucket]int64
	days    map[itemDay]int64
	touched map[store.Key]bool
}

// readFeed adds up the entries of one step.
func (w *worker) readFeed(ctx context.Context) (d delta, next changes.Cursor, more bool, err error) {
	d, next, more = delta{map[bucket]int64{}, map[itemDay]int64{}, map[store.Key]bool{}}, w.job.State.Cursor, true
	count := func(e likes.Edge, s outbox.State, n int64) {
		if b, ok := w.bucketOf(e, s); ok {
			d.buckets[b] += n
			d.days[b.itemDay()] += n
		}
	}
	most := maxStepDays
	if w.Feed.Alone {
		most = maxEmbeddedStepDays
	}
	for read := 0; err == nil && more && read < maxStep && len(d.days) < most; read += most {
		next, more, err = w.Feed.Scan(ctx, next, most, func(e outbox.Entry, _ time.Time) bool {
			count(e.Edge, e.Before, -1)
			count(e.Edge, e.After, 1)
			d.touched[store.KeyOf(e.Edge)] = true
			return true
		})
	}
	return d, next, more, err
}

// publish saves the lists that have changed. In the same write, it applies the edit and saves the feed position that
// the lists reflect.
func (w *worker) publish(ctx context.Context, cursor changes.Cursor, edit outbox.Edit) error {
	if slices.ContainsFunc(slices.Collect(maps.Values(w.leaders)), (*ranking).exhausted) {
		if err := w.recountAll(ctx); err != nil {
			return err
		}
	}
	if err := w.saveSums(ctx); err != nil {
		return err
	}
	began := time.Now()
	for b := range w.windows.dirty {
		lists := w.windows.rank(b, w.omitted[b])
		for _, window := range trackedWindows {
			lists[Query{Board: b, Window: window}] = *w.leadersOf(b, window)
		}
		for q, r := range lists {
			if data := r.encode(); !bytes.Equal(data, w.stored[q.id()]) {
				w.stored[q.id()], edit.Put = data, append(edit.Put, outbox.Row{Table: tables.TopLists, ID: q.id(), Data: data})
			}
		}
	}
	clear(w.windows.dirty)
	w.ranking = time.Since(began)
	w.settlePending()
	p := &w.job.State
	p.Cursor, p.Minute, p.Day, p.StartingTotals, p.Scores = cursor, w.windows.now, w.today, w.Feed.StartingTotals, w.Scores
	return w.job.Save(ctx, edit)
}
