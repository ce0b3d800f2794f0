package toplists

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// trackedWindows are the windows for which the worker remembers only the highest-ranked items, the leaders.
var trackedWindows = []Window{AllTime, Month, Year}

// candidates is the number of leaders of a list. The items beyond Depth are a reserve, which moves up when the counts of
// listed items drop.
const candidates = 2 * Depth

func (w *worker) leadersOf(b Board, window Window) *ranking {
	q := Query{Board: b, Window: window}
	if w.leaders[q] == nil {
		w.leaders[q] = new(ranking)
	}
	return w.leaders[q]
}

// rankingsOf returns a list's leaders, and those that its rebuild has found so far.
func (w *worker) rankingsOf(q Query) []*ranking {
	all := []*ranking{w.leadersOf(q.Board, q.Window)}
	if w.rebuilding != nil && w.rebuilding.Query == q {
		all = append(all, &w.rebuilding.found)
	}
	return all
}

// exhausted reports whether a list must be rebuilt. That is the case if it has shrunk below Depth items, and there may
// be liked items that it does not track.
func (r *ranking) exhausted() bool { return len(r.items) < Depth && r.floor.Count > 0 }

type windowKey struct {
	store.Key
	window Window
}

func (w *worker) setPending(days map[itemDay]int64) {
	w.pending = map[windowKey]int64{}
	w.active = map[likes.Item]bool{}
	for d := range days {
		w.active[d.Item] = true
	}
	for window := range longDays {
		for d, n := range days {
			if d.day >= window.firstDay(w.today) && d.day <= w.today {
				w.pending[windowKey{d.Key, window}] += n
			}
		}
	}
}

// recount reads the stored counts of the given keys, and updates the leaders of their counters and scores.
func (w *worker) recount(ctx context.Context, keys []store.Key) error {
	boards := map[Board][]likes.ItemID{}
	include := func(k store.Key) { b := Board{k.Counter, k.Item.Type}; boards[b] = append(boards[b], k.Item.ID) }
	for _, k := range keys {
		for set, tally := range w.Feed.StartingTotals {
			if k.Counter == tally {
				k.Counter = set
			}
		}
		include(k)
		if score, weight := w.Scores.of(k); weight != 0 {
			include(score)
		}
	}
	for b, ids := range boards {
		w.windows.dirty[b] = true
		slices.Sort(ids)
		for part := range slices.Chunk(slices.Compact(ids), w.pageSize()) {
			for _, window := range trackedWindows {
				q := Query{Board: b, Window: window}
				if err := w.rerank(ctx, q, part, w.rankingsOf(q)...); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// rerank updates rankings of one list with the current counts of some items, whose ids must be sorted.
func (w *worker) rerank(ctx context.Context, q Query, ids []likes.ItemID, rankings ...*ranking) error {
	items, err := w.Scores.count(q.Board, ids, func(keys []store.Key) ([]int64, error) {
		return w.currentCounts(ctx, keys, q.Window)
	})
	if err != nil {
		return err
	}
	for _, r := range rankings {
		r.items = slices.DeleteFunc(r.items, func(item Item) bool {
			_, recounted := slices.BinarySearch(ids, item.ID)
			return recounted
		})
		contenders := slices.DeleteFunc(slices.Clone(items), func(item Item) bool {
			return item.Count <= 0 || item.Compare(r.floor) >= 0
		})
		if err := w.omit(ctx, q.Board, idsOf(contenders)); err != nil {
			return err
		}
		for _, item := range contenders {
			if !w.omitted[q.Board][item.ID] {
				r.offer(item, candidates)
			}
		}
		r.cut(candidates)
	}
	return nil
}
