package toplists

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

// bucket identifies the likes that an item received in one minute.
type bucket struct {
	store.Key
	minute int64
}

// Changes to the per-minute counts (buckets) are appended to a table. Each row holds up to about rowBytes of
// changes, all for the same period of spanMinutes minutes. Such a period is called a span. The upper 32 bits of the
// row's id hold the number of the span.
const spanMinutes, rowBytes = 10, 16 << 10

// spans returns the range of rows that covers the given minutes.
func spans(from, to int64) outbox.Range {
	return outbox.Range{Table: tables.TopBuckets, From: from / spanMinutes << 32, To: (to/spanMinutes+1)<<32 - 1}
}

func (b bucket) append(data []byte, n int64) []byte {
	return appendNumbers(data, int64(b.Counter), int64(b.Item.Type), int64(b.Item.ID), b.minute, n)
}

func eachBucket(data []byte, visit func(bucket, int64)) {
	for n := range slices.Chunk(numbers(data), 5) {
		visit(bucket{store.Key{Counter: likes.Counter(n[0]), Item: likes.Item{Type: likes.ItemType(n[1]), ID: likes.ItemID(n[2])}}, n[3]}, n[4])
	}
}

// startingTotals is a time in the year 3000. Imported totals are stored as events dated then or later, which tells
// them apart from real views and shares.
var startingTotals = outbox.LikedAt(store.StartingTotal{}.At())

// bucketOf returns the bucket in which a like is counted. It returns false if the state is not a like, is an
// imported total, or is older than the longest window.
func (w *worker) bucketOf(e likes.Edge, s outbox.State) (bucket, bool) {
	b := bucket{store.KeyOf(e), s.Time().Unix() / 60}
	return b, s.Liked() && s < startingTotals && b.itemDay().day >= w.firstKeptDay()
}

// bucketRows encodes the changes of the last week as new rows of the bucket table.
func (w *worker) bucketRows(deltas map[bucket]int64) (rows []outbox.Row) {
	open := map[int64]int{}
	for b, n := range deltas {
		if n == 0 || b.minute < w.firstKeptMinute() {
			continue
		}
		span := spans(b.minute, b.minute).From
		i, ok := open[span]
		if !ok || len(rows[i].Data) > rowBytes {
			w.job.State.Rows++
			i, open[span] = len(rows), len(rows)
			rows = append(rows, outbox.Row{Table: tables.TopBuckets, ID: span + int64(w.job.State.Rows)})
		}
		rows[i].Data = b.append(rows[i].Data, n)
	}
	return rows
}

func (w *worker) readBuckets(ctx context.Context, r outbox.Range, visit func(bucket, int64)) error {
	return outbox.Walk(ctx, w.db, r, func(row outbox.Row) error { eachBucket(row.Data, visit); return nil })
}

// loadWindows reads the buckets of the last week.
func (w *worker) loadWindows(ctx context.Context, now int64) error {
	w.windows = windows{now, map[Board]map[likes.ItemID]*sums{}, map[Board]bool{}, w.Scores, map[likes.ItemID]bool{}}
	for id := range w.stored {
		w.windows.dirty[queryOf(id).Board] = true
	}
	if err := w.readBuckets(ctx, spans(now-minutes[Week], now+ahead), func(b bucket, n int64) { w.windows.count(b, n, never) }); err != nil {
		return err
	}
	return w.compareSums(ctx)
}

// advance moves the windows to a later minute.
func (w *worker) advance(ctx context.Context, now int64) error {
	before := w.windows.now
	if now-before > spanMinutes { // the ranges below might overlap
		return w.loadWindows(ctx, now)
	}
	w.windows.age(now)
	for _, edge := range []int64{ahead + 1, -minutes[Hour], -minutes[Day], -minutes[Week]} {
		if err := w.readBuckets(ctx, spans(before+edge, now+edge-1), func(b bucket, n int64) { w.windows.count(b, n, before) }); err != nil {
			return err
		}
	}
	if before/spanMinutes == now/spanMinutes {
		return nil
	}
	// The current span gains a row every second. Merging the rows of past spans speeds up restarts.
	past, merged := spans(before-spanMinutes, before-spanMinutes), map[bucket]int64{}
	if err := w.readBuckets(ctx, past, func(b bucket, n int64) { merged[b] += n }); err != nil {
		return err
	}
	return w.job.Save(ctx, outbox.Edit{Delete: []outbox.Range{past, spans(0, w.firstKeptMinute()-spanMinutes)}, Put: w.bucketRows(merged)})
}
