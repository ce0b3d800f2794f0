package toplists

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"likectl/pkg/base/pace"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/tables"
)

// A list whose leaders may be incomplete is rebuilt between the worker's steps. Meanwhile the old leaders stay current
// and are served, and every change is also ranked among the new ones.

const (
	// choresOneIn and choresBurst limit rebuilds and deletions to a tenth of the time, once they have worked for a second.
	choresOneIn, choresBurst = 10, time.Second
	// rebuildStep is how long a page of a rebuild should take. The first has firstRebuildPage keys.
	rebuildStep, firstRebuildPage = 100 * time.Millisecond, 16
)

var errSlotsMoved = errors.New("slots were moved while the top lists were filled")

// rebuild is the state of the scan that finds one list's leaders anew.
type rebuild struct {
	Query
	found    ranking
	slots    shard.Map
	left     []*keyScan
	pageSize int
}

// keyScan reads the items that have one counter, in one table.
type keyScan struct {
	read  func(ctx context.Context, after store.Key, limit int) ([]store.Key, error)
	after store.Key
}

// next returns the next item ids, in order. The scan has ended if there are fewer than limit.
func (s *keyScan) next(ctx context.Context, limit int) (ids []likes.ItemID, _ error) {
	keys, err := s.read(ctx, s.after, limit)
	for _, k := range keys {
		if k.Counter == s.after.Counter && k.Item.Type == s.after.Item.Type {
			ids = append(ids, k.Item.ID)
			s.after = k
		}
	}
	return ids, err
}

type counterTable struct{ tables.Reader }

func (t counterTable) keys(ctx context.Context, after store.Key, limit int) ([]store.Key, error) {
	rows, err := t.Scan(ctx, tables.Counters, new(tables.CountRow(store.Counted{Key: after})), limit)
	return tables.Map(rows, func(r tables.Row) store.Key { return tables.CountOf(r).Key }), err
}

// dueForRebuild returns a list whose leaders may be incomplete.
func (w *worker) dueForRebuild() (Query, bool) {
	for q, r := range w.leaders {
		if r.exhausted() || w.unsure[q] {
			return q, true
		}
	}
	return Query{}, false
}

// rebuildSome works on the rebuilds for as long as the time budget allows. Their failure does not stop the other lists.
func (w *worker) rebuildSome(ctx context.Context) {
	for w.chores.Owed() == 0 {
		q, due := w.dueForRebuild()
		if !due && w.rebuilding == nil {
			return
		}

		err := w.chores.Time(func() error {
			switch {
			case w.rebuilding == nil:
				return w.beginRebuild(ctx, q)
			case len(w.rebuilding.left) > 0:
				return w.rebuildPage(ctx)
			default:
				return w.finishRebuild(ctx)
			}
		})
		w.rebuildLog.Report(ctx, err)
		if err != nil {
			w.rebuilding = nil
			return
		}
	}
}

func (w *worker) beginRebuild(ctx context.Context, q Query) error {
	s, err := w.Stores(ctx)
	if err != nil {
		return err
	}
	counters := slices.Collect(maps.Keys(w.Scores.parts(q.Counter)))
	for set, tally := range w.Feed.StartingTotals {
		if slices.Contains(counters, set) {
			counters = append(counters, tally)
		}
	}
	r := &rebuild{Query: q, slots: s.Slots, pageSize: firstRebuildPage}
	for _, counter := range counters {
		start := store.Key{Counter: counter, Item: likes.Item{Type: q.Type}}
		for _, ledger := range s.Ledgers {
			r.left = append(r.left, &keyScan{ledger.CountKeys, start})
		}
		for _, db := range w.Feed.Databases {
			r.left = append(r.left, &keyScan{counterTable{db.Tables()}.keys, start})
		}
	}
	w.rebuilding = r
	return nil
}

func (w *worker) rebuildPage(ctx context.Context) error {
	r := w.rebuilding
	began := time.Now()
	ids, err := r.left[0].next(ctx, r.pageSize)
	if err != nil {
		return err
	}
	if len(ids) > 0 {
		if err := w.rerank(ctx, r.Query, ids, &r.found); err != nil {
			return err
		}
	}
	if len(ids) < r.pageSize {
		r.left = r.left[1:]
		return nil
	}
	r.pageSize = min(tables.Page, pace.Fit(r.pageSize, time.Since(began), rebuildStep))
	return nil
}

func (w *worker) finishRebuild(ctx context.Context) error {
	r := w.rebuilding
	now, err := w.Stores(ctx)
	if err != nil {
		return err
	}
	if now.Slots != r.slots {
		return errSlotsMoved
	}
	w.leaders[r.Query] = &r.found
	w.windows.dirty[r.Board] = true
	delete(w.unsure, r.Query)
	w.rebuilding = nil
	return nil
}
