package toplists

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"likectl/pkg/base/cache/capped"
	"likectl/pkg/base/clock"
	"likectl/pkg/base/lifecycle"
	"likectl/pkg/base/pace"
	"likectl/pkg/base/progress/forecast"
	"likectl/pkg/base/retry"
	"likectl/pkg/changes"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

const (
	// maxStep is how many entries of the feed are counted in one transaction.
	maxStep = 100_000
	// A step ends early once it changes this many daily counts. Large steps recount a popular item less often, but on
	// SQLite likes wait for the step's write.
	maxStepDays, maxEmbeddedStepDays = 20_000, 2000
	// After each failure, steps are shrinkBy times smaller, because the daily counts may be on disk.
	shrinkBy, minStepDays = 8, 10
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
	// active holds the items of the current step.
	active map[likes.Item]bool
	// daySums holds some sums of the stored daily counts, as of today.
	daySums *capped.Map[windowKey, int64]
	// stored holds the encoded lists as they are in the database, keyed by row id.
	stored map[int64][]byte
	// ranking is how long it took to compute the lists last time.
	ranking time.Duration
	// omitted holds the deleted and hidden items of each crowded board.
	omitted   map[Board]map[likes.ItemID]bool
	nextSweep time.Time
	// stepDays is the current limit of a step.
	stepDays int

	steady       clock.Steady
	steadyMinute int64
	deletedUpTo  itemDay

	// chores is the time budget of rebuilds and deletions.
	chores     pace.Share
	rebuilding *rebuild
	rebuildLog lifecycle.Job
	// unsure holds the lists from which an earlier worker has omitted items. Those may be live again.
	unsure map[Query]bool
}

// Run keeps the lists current until the context ends.
func (l *Lists) Run(ctx context.Context) {
	stepDays := l.fullStep()
	changes.RunJob(ctx, l.Feed, changes.TopJob, "top lists", func(ctx context.Context, j *changes.Job[progress]) error {
		w := newWorker(l, j, stepDays)
		switch err := w.run(ctx); {
		case errors.Is(err, forecast.ErrTooSlow):
			return w.giveUpFill(ctx, err)
		case errors.Is(err, changes.ErrExpired): // without a cursor, the next worker fills the lists
			j.State.Cursor = changes.Cursor{}
			return j.Save(ctx, outbox.Edit{})
		case errors.Is(err, errClockSetBack): // the next worker loads the windows of the new time
			return nil
		default:
			stepDays = max(minStepDays, w.stepDays/shrinkBy)
			return err
		}
	})
}

func (l *Lists) fullStep() int {
	if l.Feed.Alone {
		return maxEmbeddedStepDays
	}
	return maxStepDays
}

func newWorker(l *Lists, j *changes.Job[progress], stepDays int) *worker {
	return &worker{
		Lists:    l,
		job:      j,
		db:       l.Feed.Databases[0],
		today:    j.State.Day,
		leaders:  map[Query]*ranking{},
		daySums:  capped.New[windowKey, int64](maxDaySums, nil),
		stored:   map[int64][]byte{},
		omitted:  map[Board]map[likes.ItemID]bool{},
		stepDays: stepDays,
		chores:   pace.Share{OneIn: choresOneIn, Burst: choresBurst},
		unsure:   map[Query]bool{},
		rebuildLog: lifecycle.Job{
			Name:    "rebuild of a top list",
			Warning: "a top list may lack items until it is rebuilt; this is retried",
			Log:     l.Feed.Log,
		},
	}
}

// pageSize is the number of keys in one statement.
func (w *worker) pageSize() int { return min(w.stepDays, tables.Page) }

func (w *worker) run(ctx context.Context) error {
	if err := w.load(ctx); err != nil {
		return err
	}
	for {
		more, err := w.step(ctx)
		if err != nil {
			return err
		}
		w.stepDays = min(w.fullStep(), w.stepDays+w.stepDays/4)
		if more {
			continue
		}
		w.job.Behind(time.Now())
		w.job.Succeeded(ctx)
		if err := retry.Sleep(ctx, min(max(time.Second, 50*w.ranking), 15*time.Second)); err != nil {
			return err
		}
	}
}

// load restores the worker from the stored lists. It fills them from scratch if they are missing, or are ahead of the clock.
func (w *worker) load(ctx context.Context) error {
	now, err := w.readClock(ctx)
	if err != nil {
		return err
	}
	if err := w.loadLists(ctx); err != nil {
		return err
	}

	clockWasAhead := w.today > (now+spanMinutes)/dayMinutes
	if !w.hasBuckets() || w.today == 0 || clockWasAhead {
		w.stepDays = w.fullStep() // a fill has no steps in which to grow
		return w.fill(ctx)
	}

	if err := w.loadWindows(ctx, now); err != nil {
		return err
	}
	for b := range w.omitted {
		if err := w.clearBoard(ctx, b); err != nil {
			return err
		}
		for _, window := range trackedWindows {
			w.unsure[Query{Board: b, Window: window}] = true
		}
	}

	if w.sameSettings() {
		return nil
	}
	if err := w.recountAll(ctx); err != nil {
		return err
	}
	return w.publish(ctx, w.job.State.Cursor, outbox.Edit{})
}

func (w *worker) loadLists(ctx context.Context) error {
	for _, b := range w.job.State.Crowded {
		w.omitted[b] = map[likes.ItemID]bool{}
	}
	return outbox.Walk(ctx, w.db, outbox.All(tables.TopLists), func(r outbox.Row) error {
		w.stored[r.ID] = r.Data
		if q := queryOf(r.ID); q.Window >= AllTime {
			w.leaders[q] = new(decodeRanking(r.Data))
		}
		return nil
	})
}

// sameSettings reports whether the stored lists were built from the counts that apply now.
func (w *worker) sameSettings() bool {
	p := w.job.State
	return maps.Equal(p.StartingTotals, w.Feed.StartingTotals) && maps.EqualFunc(p.Scores, w.Scores, maps.Equal)
}

// step applies the next entries of the change feed to the lists, and reports whether the feed has more.
func (w *worker) step(ctx context.Context) (more bool, err error) {
	if err := w.followClock(ctx); err != nil {
		return false, err
	}
	if err := w.sweep(ctx); err != nil {
		return false, err
	}
	w.rebuildSome(ctx)
	d, next, more, err := w.readFeed(ctx)
	if err != nil {
		return false, err
	}
	idle := next == w.job.State.Cursor && w.job.State.Minute == w.windows.now
	if idle && len(w.windows.dirty) == 0 {
		return false, nil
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
	most := w.stepDays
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
	w.rebuildSome(ctx) // a small store never shows an exhausted list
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
