package toplists

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"likectl/pkg/changes"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/outbox"
	"likectl/pkg/store/sqlstore/tables"
)

// ErrFilling means that the lists are still being built for the first time.
var ErrFilling = errors.New("the top lists are being filled from the stored likes; the server's log shows the progress")

// Stores describes where the edges and counts are stored. It complements the databases of the change feed.
type Stores struct {
	Slots shard.Map
	// Registers and Ledgers are set from tier 4 on. Registers holds all edges committed so far, and Ledgers holds
	// their counts.
	Registers store.Registers
	Ledgers   []store.CountLedger
}

// staged is the range of rows in which worker.fill temporarily stores the likes that it finds. Each like is stored
// with the hash of its edge.
var staged = outbox.Range{Table: tables.TopBuckets, From: math.MinInt64, To: -1}

// fill builds the buckets, the daily counts and the lists from scratch. It records the current position in the change feed,
// and then scans all edges. The result must reflect exactly that position, but Cassandra has no snapshots, so the
// scan may see later writes. For each edge that changed during the scan, fill therefore uses the previous state that
// the feed has recorded.
//
// If only the daily counts are missing, fill keeps the buckets and their position in the feed.
func (w *worker) fill(ctx context.Context) error {
	w.windows.now = w.minute()
	w.today, w.job.State.Day = w.windows.now/dayMinutes, 0
	start, err := w.beginFill(ctx)
	if err != nil {
		return err
	}
	if err := w.stage(ctx); err != nil {
		return err
	}
	if err := w.unstage(ctx, start); err != nil {
		return err
	}
	if err := w.loadWindows(ctx, w.minute()); err != nil {
		return err
	}
	if err := w.recountAll(ctx); err != nil {
		return err
	}
	w.Feed.Log.Info("the top lists are filled")
	return w.publish(ctx, start, outbox.Edit{})
}

func (w *worker) hasBuckets() bool { return w.job.State.Cursor != changes.Cursor{} }

// beginFill deletes the rows that fill rebuilds, and returns the position that the new rows must reflect. The daily
// counts of tallies stay, because old events are not stored. They are only raised to the number that is still known.
func (w *worker) beginFill(ctx context.Context) (start changes.Cursor, _ error) {
	outdated := outbox.All(tables.TopBuckets)
	if w.hasBuckets() {
		outdated = staged
	}
	if err := w.job.Save(ctx, outbox.Edit{Delete: []outbox.Range{outdated}}); err != nil {
		return start, err
	}
	err := tables.Walk(ctx, w.db.Tables(), tables.TopDays, func(rows []tables.Row) error {
		edgeDays := slices.DeleteFunc(rows, func(r tables.Row) bool { d, _ := itemDayOf(r); return d.Counter.IsTally() })
		return w.save(ctx, tables.Batch{Table: tables.TopDays, Delete: edgeDays})
	})
	if err != nil {
		return start, err
	}
	if !w.hasBuckets() {
		return w.Feed.Sync(ctx)
	}
	tallies := map[itemDay]int64{}
	err = w.readBuckets(ctx, outbox.All(tables.TopBuckets), func(b bucket, n int64) {
		if b.Counter.IsTally() {
			tallies[b.itemDay()] += n
		}
	})
	if err != nil {
		return start, err
	}
	return w.job.State.Cursor, w.editDays(ctx, tallies, raise, w.save)
}

// stage scans all likes and events, and copies those of the last year to temporary rows; see [staged].
func (w *worker) stage(ctx context.Context) error {
	s, err := w.Stores(ctx)
	if err != nil {
		return err
	}
	scan, err := w.forecastScan(ctx, s)
	if err != nil {
		return err
	}

	hash := w.Feed.Hasher()
	id := int64(0)
	logged := time.Now()
	return w.scan(ctx, s, func(entries []outbox.Entry) error {
		if err := scan.Add(len(entries)); err != nil {
			return err
		}
		if time.Since(logged) > 10*time.Second {
			logged = time.Now()
			w.logProgress(scan)
		}
		var data []byte
		for _, e := range entries {
			if b, ok := w.bucketOf(e.Edge, e.After); ok {
				data = b.append(data, int64(hash(e)))
			}
		}
		id--
		if data == nil {
			return nil
		}
		return w.job.Save(ctx, outbox.Edit{Put: []outbox.Row{{Table: staged.Table, ID: id, Data: data}}})
	})
}

// unstage sums the likes in the temporary rows by item and minute, and then deletes those rows. If an edge has
// changed since the given position in the change feed, unstage uses the state that the edge had at that position.
func (w *worker) unstage(ctx context.Context, start changes.Cursor) error {
	hash := w.Feed.Hasher()
	changed := map[uint64]bool{} // the edges that have changed since start
	deltas := map[bucket]int64{}

	// Count each changed edge in the state that it had before its first change.
	end, err := w.Feed.Sync(ctx)
	for at := start; err == nil && at.Position < end.Position; {
		at, _, err = w.Feed.Scan(ctx, at, maxStep, func(e outbox.Entry, _ time.Time) bool {
			edge := hash(e)
			if b, ok := w.bucketOf(e.Edge, e.Before); ok && !changed[edge] {
				deltas[b]++
			}
			changed[edge] = true
			return true
		})
	}
	if err != nil {
		return err
	}

	// Count the other edges as the scan found them, and save the counts in parts.
	tallies := map[itemDay]int64{}
	err = outbox.Walk(ctx, w.db, staged, func(row outbox.Row) error {
		eachBucket(row.Data, func(b bucket, edge int64) {
			if !changed[uint64(edge)] {
				deltas[b]++
			}
		})
		if len(deltas) < maxStep {
			return nil
		}
		defer clear(deltas)
		return w.saveFound(ctx, deltas, tallies)
	})
	if err != nil {
		return err
	}
	if err := w.saveFound(ctx, deltas, tallies); err != nil {
		return err
	}

	// Old events have expired, so a stored daily count of an event counter may be raised, but not lowered.
	if err := w.editDays(ctx, tallies, raise, w.save); err != nil {
		return err
	}
	return w.job.Save(ctx, outbox.Edit{Delete: []outbox.Range{staged}})
}

// saveFound stores a part of the counts that fill has found. The daily counts of event counters are added to tallies
// instead, because they can be compared with the stored ones only once they are complete.
func (w *worker) saveFound(ctx context.Context, found map[bucket]int64, tallies map[itemDay]int64) error {
	edgeDays := map[itemDay]int64{}
	for b, n := range found {
		if b.Counter.IsTally() {
			tallies[b.itemDay()] += n
		} else {
			edgeDays[b.itemDay()] += n
		}
	}
	if err := w.editDays(ctx, edgeDays, add, w.save); err != nil || w.hasBuckets() {
		return err
	}
	return w.job.Save(ctx, outbox.Edit{Put: w.bucketRows(found)})
}

// scan visits all edges and events.
func (w *worker) scan(ctx context.Context, s Stores, visit func([]outbox.Entry) error) (err error) {
	edges := func(rs []store.SlotEdge, _ []byte) error {
		return visit(tables.Map(rs, func(r store.SlotEdge) outbox.Entry {
			return outbox.Entry{Edge: r.Edge, After: outbox.StateOf(r.Register)}
		}))
	}
	if s.Registers != nil {
		err = tables.WalkEdges(ctx, s.Registers, nil, tables.Page, edges)
	} else {
		err = w.walk(ctx, s, tables.Edges, func(rows []tables.Row) error { return edges(tables.Map(rows, tables.EdgeOf), nil) })
	}
	if err != nil {
		return err
	}
	return w.walk(ctx, s, tables.Events, func(rows []tables.Row) error {
		return visit(tables.Map(rows, func(r tables.Row) outbox.Entry {
			key := store.Key{Counter: likes.Counter(r.N[1]), Item: tables.Events.ItemOf(r)}
			return outbox.Counted(store.Add{Key: key, Event: likes.EventID([]byte(r.Bytes)), At: time.UnixMicro(r.N[4])})
		}))
	})
}

// walk visits the rows of a table in all databases. It skips rows whose slot belongs to another database.
func (w *worker) walk(ctx context.Context, s Stores, t *tables.Table, visit func([]tables.Row) error) error {
	read := tables.Stream
	if t == tables.Counters { // ranking them takes long, and a snapshot would delay vacuum meanwhile
		read = tables.Walk
	}
	for n, db := range w.Feed.Databases {
		err := read(ctx, db.Tables(), t, func(rows []tables.Row) error {
			return visit(slices.DeleteFunc(rows, func(r tables.Row) bool { return s.Slots.Database(t.ItemOf(r)) != n }))
		})
		if err != nil {
			return err
		}
	}
	now, err := w.Stores(ctx)
	if err == nil && now.Slots != s.Slots {
		return errSlotsMoved
	}
	return err
}

// recountAll finds the leaders among all stored counts.
func (w *worker) recountAll(ctx context.Context) error {
	for q := range w.leaders {
		w.leaders[q], w.windows.dirty[q.Board] = new(ranking), true
	}
	s, err := w.Stores(ctx)
	if err != nil {
		return err
	}
	for _, ledger := range s.Ledgers {
		for after := (store.Key{}); ; {
			keys, err := ledger.CountKeys(ctx, after, tables.Page)
			if err != nil {
				return err
			} else if len(keys) == 0 {
				break
			}
			after = keys[len(keys)-1]
			if err := w.recount(ctx, keys); err != nil {
				return err
			}
		}
	}
	return w.walk(ctx, s, tables.Counters, func(rows []tables.Row) error {
		return w.recount(ctx, tables.Map(rows, func(r tables.Row) store.Key { return tables.CountOf(r).Key }))
	})
}
