package toplists

import (
	"context"
	"maps"
	"slices"
	"time"

	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

// Readers skip deleted and hidden items, so a list can hold many of them. Once they crowd out the live items, as expired
// stories do, the worker omits them from the board. It remembers them, because they may become live again.

// minLive is the number of live items below which a full list is crowded.
const minLive = Depth / 5

// notLive returns the items that are deleted, hidden or lack a required registration.
func (l *Lists) notLive(ctx context.Context, b Board, ids []likes.ItemID) (map[likes.ItemID]bool, error) {
	found := map[likes.ItemID]bool{}
	for part := range slices.Chunk(ids, likes.MaxRead) {
		items := tables.Map(part, func(id likes.ItemID) likes.Item { return likes.Item{Type: b.Type, ID: id} })
		facts := make([]visibility.Facts, len(part))
		if err := l.Feed.Catalog.Facts(ctx, visibility.Anonymous, items, facts); err != nil {
			return nil, err
		}
		for i, f := range facts {
			if (f.Known && f.State != visibility.Live) || (!f.Known && l.Registered) {
				found[part[i]] = true
			}
		}
	}
	return found, nil
}

// omit leaves those of the items that are not live out of a crowded board.
func (w *worker) omit(ctx context.Context, b Board, ids []likes.ItemID) error {
	if w.omitted[b] == nil {
		return nil
	}
	found, err := w.notLive(ctx, b, slices.DeleteFunc(ids, func(id likes.ItemID) bool { return w.omitted[b][id] }))
	maps.Copy(w.omitted[b], found)
	return err
}

func idsOf(items []Item) []likes.ItemID {
	return tables.Map(items, func(item Item) likes.ItemID { return item.ID })
}

func (w *worker) crowded(ctx context.Context, b Board, items []Item) (bool, error) {
	if len(items) < Depth {
		return false, nil
	}
	live := 0
	for part := range slices.Chunk(items[:Depth], minLive) {
		found, err := w.notLive(ctx, b, idsOf(part))
		live += len(part) - len(found)
		if err != nil || live >= minLive {
			return false, err
		}
	}
	return true, nil
}

// clearBoard omits all ranked items of a board that are not live.
func (w *worker) clearBoard(ctx context.Context, b Board) error {
	if w.omitted[b] == nil {
		w.omitted[b] = map[likes.ItemID]bool{}
		w.job.State.Crowded = slices.Collect(maps.Keys(w.omitted))
	}
	w.windows.dirty[b] = true
	for _, window := range trackedWindows {
		for _, r := range w.rankingsOf(Query{Board: b, Window: window}) {
			if err := w.omit(ctx, b, idsOf(r.items)); err != nil {
				return err
			}
			r.items = slices.DeleteFunc(r.items, func(item Item) bool { return w.omitted[b][item.ID] })
		}
	}
	return w.omit(ctx, b, slices.Collect(maps.Keys(w.windows.boards[b])))
}

// sweep clears crowded boards, and ranks the omitted items that are live again. It takes at most 1% of the time.
func (w *worker) sweep(ctx context.Context) error {
	began := time.Now()
	if began.Before(w.nextSweep) {
		return nil
	}
	defer func() { w.nextSweep = began.Add(max(2*time.Second, 100*time.Since(began))) }()

	revived, err := w.readmitLive(ctx)
	if err != nil {
		return err
	}
	if err := w.clearCrowded(ctx); err != nil {
		return err
	}
	return w.recount(ctx, revived)
}

// readmitLive stops omitting the items that are live again, and returns them.
func (w *worker) readmitLive(ctx context.Context) (revived []store.Key, _ error) {
	for b, was := range w.omitted {
		still, err := w.notLive(ctx, b, slices.Collect(maps.Keys(was)))
		if err != nil {
			return nil, err
		}
		for id := range was {
			if !still[id] {
				revived = append(revived, store.Key{Counter: b.Counter, Item: likes.Item{Type: b.Type, ID: id}})
			}
		}
		w.omitted[b] = still
	}
	return revived, nil
}

// clearCrowded clears each board that has a crowded list.
func (w *worker) clearCrowded(ctx context.Context) error {
	cleared := map[Board]bool{}
	for id, data := range w.stored {
		b := queryOf(id).Board
		if cleared[b] {
			continue
		}
		crowded, err := w.crowded(ctx, b, decodeRanking(data).items)
		if err != nil {
			return err
		}
		if !crowded {
			continue
		}
		if err := w.clearBoard(ctx, b); err != nil {
			return err
		}
		cleared[b] = true
	}
	return nil
}

// Forget removes items whose counts are deleted from the stored lists and buckets. No server may be running.
func Forget(ctx context.Context, db outbox.Store, deleted func(likes.ItemID) bool) error {
	err := outbox.Rewrite(ctx, db, tables.TopBuckets, func(row outbox.Row) (data []byte) {
		eachBucket(row.Data, func(b bucket, n int64) {
			if deleted(b.Item.ID) {
				n = 0
			}
			data = b.append(data, n)
		})
		return data
	})
	if err != nil {
		return err
	}
	return outbox.Rewrite(ctx, db, tables.TopLists, func(row outbox.Row) []byte {
		r := decodeRanking(row.Data)
		r.items = slices.DeleteFunc(r.items, func(item Item) bool { return deleted(item.ID) })
		return r.encode()
	})
}
