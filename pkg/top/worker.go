package top

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"likectl/pkg/changes"
	"likectl/pkg/likes"
	"likectl/pkg/retry"
	"likectl/pkg/store"
	"likectl/pkg/store/outbox"
	"likectl/pkg/store/tables"
)

const (
	// candidates is the number of items stored for an all-time list. The items beyond Depth are a reserve, which
	// moves up when the counts of listed items drop.
	candidates = 2 * Depth
	// maxStep is how many entries of the feed are counted in one transaction.
	maxStep = 100_000
)

// worker updates the lists. It runs on only one instance at a time.
type worker struct {
	*Lists
	job     *changes.Job[progress]
	db      changes.Database
	windows windows
	allTime map[Board]*ranking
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
		w := &worker{Lists: l, job: j, db: l.Feed.Databases[0], allTime: map[Board]*ranking{}, stored: map[int64][]byte{}}
		err := w.load(ctx)
		for err == nil {
			var more bool
			if more, err = w.step(ctx); err == nil && !more {
				j.Behind(time.Now())
				err = retry.Sleep(ctx, min(max(time.Second, 50*w.ranking), 15*time.Second))
			}
		}
		if errors.Is(err, changes.ErrExpired) { // clear the cursor, so that the next run rebuilds the lists
			j.State.Cursor = changes.Cursor{}
			return j.Save(ctx, outbox.Edit{})
		}
		return err
	})
}

func (w *worker) minute() int64 { return w.Now().Unix() / 60 }

func (w *worker) load(ctx context.Context) error {
	w.omitted = map[Board]map[likes.ItemID]bool{}
	for _, b := range w.job.State.Crowded {
		w.omitted[b] = map[likes.ItemID]bool{}
	}
	err := outbox.Walk(ctx, w.db, outbox.All(tables.TopLists), func(r outbox.Row) error {
		if w.stored[r.ID] = r.Data; queryOf(r.ID).Window == AllTime {
			w.allTime[queryOf(r.ID).Board] = new(decodeRanking(r.Data))
		}
		return nil
	})
	if err == nil && w.job.State.Cursor == (changes.Cursor{}) {
		return w.fill(ctx)
	} else if err != nil {
		return err
	}
	if err := w.loadWindows(ctx, w.minute()); err != nil || len(w.omitted) == 0 && maps.Equal(w.job.State.StartingTotals, w.Feed.StartingTotals) {
		return err
	}
	for b := range w.omitted {
		if err := w.clearBoard(ctx, b); err != nil {
			return err
		}
	}
	// The previous worker has omitted items, or the setting has changed counts without an entry in the feed.
	if err := w.recountAll(ctx); err != nil {
		return err
	}
	return w.publish(ctx, w.job.State.Cursor, nil)
}

// step applies the next entries of the change feed to the lists, and reports whether the feed has more.
func (w *worker) step(ctx context.Context) (more bool, err error) {
	if now := w.minute(); now > w.windows.now {
		if err := w.advance(ctx, now); err != nil {
			return false, err
		}
	}
	if err := w.sweep(ctx); err != nil {
		return false, err
	}
	deltas, touched := map[bucket]int64{}, map[store.Key]bool{}
	next, more, err := w.Feed.Scan(ctx, w.job.State.Cursor, maxStep, func(e outbox.Entry, _ time.Time) bool {
		if b, ok := w.bucketOf(e.Edge, e.Before); ok {
			deltas[b]--
		}
		if b, ok := w.bucketOf(e.Edge, e.After); ok {
			deltas[b]++
		}
		touched[store.KeyOf(e.Edge)] = true
		return true
	})
	if err != nil || next == w.job.State.Cursor && w.job.State.Minute == w.windows.now && len(w.windows.dirty) == 0 {
		return false, err
	}
	for b, n := range deltas {
		w.windows.count(b, n, never)
	}
	err = w.recount(ctx, slices.Collect(maps.Keys(touched)))
	if err == nil && slices.ContainsFunc(slices.Collect(maps.Values(w.allTime)), (*ranking).exhausted) {
		err = w.recountAll(ctx)
	}
	if err != nil {
		return false, err
	}
	return more, w.publish(ctx, next, w.bucketRows(deltas))
}

// exhausted reports whether an all-time list must be rebuilt. That is the case if it has shrunk below Depth items,
// and there may be liked items that it does not track.
func (r *ranking) exhausted() bool { return len(r.items) < Depth && r.floor.Count > 0 }

// recount reads the stored counts of the given keys, and updates the all-time lists with them.
func (w *worker) recount(ctx context.Context, keys []store.Key) error {
	for set, tally := range w.Feed.StartingTotals {
		for i := range keys {
			if keys[i].Counter == tally {
				keys[i].Counter = set
			}
		}
	}
	slices.SortFunc(keys, store.Key.Compare)
	keys = slices.Compact(keys)
	counts, err := w.Feed.Counts(ctx, keys)
	if err != nil {
		return err
	}
	boards := map[Board]map[likes.ItemID]int64{}
	for i, k := range keys {
		b := Board{k.Counter, k.Item.Type}
		if boards[b] == nil {
			boards[b] = map[likes.ItemID]int64{}
		}
		boards[b][k.Item.ID] = counts[i]
	}
	for b, counts := range boards {
		if w.windows.dirty[b] = true; w.allTime[b] == nil {
			w.allTime[b] = new(ranking)
		}
		r := w.allTime[b]
		r.items = slices.DeleteFunc(r.items, func(item Item) bool { _, ok := counts[item.ID]; return ok })
		maps.DeleteFunc(counts, func(id likes.ItemID, n int64) bool { return n <= 0 || (Item{id, n}).Compare(r.floor) >= 0 })
		if err := w.omit(ctx, b, slices.Collect(maps.Keys(counts))); err != nil {
			return err
		}
		for id, n := range counts {
			if !w.omitted[b][id] {
				r.offer(Item{id, n}, candidates)
			}
		}
		r.cut(candidates)
	}
	return nil
}

// publish saves the lists that have changed. In the same write, it saves the new bucket rows and the feed position
// that the lists reflect.
func (w *worker) publish(ctx context.Context, cursor changes.Cursor, rows []outbox.Row) error {
	began := time.Now()
	for b := range w.windows.dirty {
		lists := w.windows.rank(b, w.omitted[b])
		if r := w.allTime[b]; r != nil {
			lists[Query{Board: b, Window: AllTime}] = *r
		}
		for q, r := range lists {
			if data := r.encode(); !bytes.Equal(data, w.stored[q.id()]) {
				w.stored[q.id()], rows = data, append(rows, outbox.Row{Table: tables.TopLists, ID: q.id(), Data: data})
			}
		}
	}
	clear(w.windows.dirty)
	w.ranking, w.job.State.Cursor, w.job.State.Minute = time.Since(began), cursor, w.windows.now
	return w.job.Save(ctx, outbox.Edit{Put: rows})
}
