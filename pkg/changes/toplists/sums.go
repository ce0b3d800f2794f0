package toplists

import (
	"context"
	"maps"
	"math"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/tables"
)

// The worker copies its sums to a table, so that any instance can rank the items of an owner or a topic. A row has the
// sums of one item id on all boards.

// sumsOf returns the sums of an item id that can put it on a list.
func (ws *windows) sumsOf(id likes.ItemID) map[Board]sums {
	all := map[Board]sums{}
	for b, items := range ws.boards {
		if s := items[id]; s != nil && max(s[Hour].count, s[Day].count, s[Week].count) > 0 {
			all[b] = *s
		}
	}
	return all
}

func encodeSums(all map[Board]sums, now int64) (data []byte) {
	for b, s := range all {
		data = appendNumbers(data, int64(b.Counter), int64(b.Type), now)
		for _, sum := range s {
			data = appendNumbers(data, sum.count, int64(math.Float64bits(sum.weight)))
		}
	}
	return data
}

// decodeSums returns a row's sums, with the weights that they have at the given minute.
func decodeSums(r tables.Row, now int64) map[Board]sums {
	all := map[Board]sums{}
	for n := range slices.Chunk(numbers([]byte(r.Bytes)), 3+2*len(sums{})) {
		var s sums
		for w := range s {
			s[w].count, s[w].weight = n[3+2*w], math.Float64frombits(uint64(n[4+2*w]))*decay(w, now-n[2])
		}
		all[Board{likes.Counter(n[0]), likes.ItemType(n[1])}] = s
	}
	return all
}

func sumsKey(id likes.ItemID) tables.Row { return tables.Row{N: [9]int64{int64(id)}} }

// compareSums corrects the set of unsaved items after the windows were loaded, so that a restart writes few rows.
func (w *worker) compareSums(ctx context.Context) error {
	return tables.Walk(ctx, w.db.Tables(), tables.TopSums, func(rows []tables.Row) error {
		for _, r := range rows {
			if id := likes.ItemID(r.N[0]); maps.EqualFunc(decodeSums(r, w.windows.now), w.windows.sumsOf(id), sums.equal) {
				delete(w.windows.unsaved, id)
			} else {
				w.windows.unsaved[id] = true
			}
		}
		return nil
	})
}

// saveSums writes the sums that have changed. It needs no single transaction, because compareSums follows a crash.
func (w *worker) saveSums(ctx context.Context) error {
	for part := range slices.Chunk(slices.Sorted(maps.Keys(w.windows.unsaved)), tables.Page) {
		batch := tables.Batch{Table: tables.TopSums}
		for _, id := range part {
			row := sumsKey(id)
			if row.Bytes = string(encodeSums(w.windows.sumsOf(id), w.windows.now)); row.Bytes == "" {
				batch.Delete = append(batch.Delete, row)
			} else {
				batch.Put = append(batch.Put, row)
			}
		}
		if err := w.save(ctx, batch); err != nil {
			return err
		}
	}
	w.windows.unsaved = map[likes.ItemID]bool{}
	return nil
}
