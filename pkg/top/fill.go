package top

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"likectl/pkg/changes"
	"likectl/pkg/likes"
	"likectl/pkg/shard"
	"likectl/pkg/store"
	"likectl/pkg/store/outbox"
	"likectl/pkg/store/tables"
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

// fill builds the per-minute counts and the lists from scratch. It notes the current position in the change feed,
// and then scans all edges. The result must reflect exactly that position, but Cassandra has no snapshots, so the
// scan may see later writes. For each edge that changed during the scan, fill therefore uses the previous state that
// the feed has recorded.
func (w *worker) fill(ctx context.Context) error {
	w.windows.now = w.minute()
	if err := w.job.Save(ctx, outbox.Edit{Delete: []outbox.Range{outbox.All(tables.TopBuckets)}}); err != nil {
		return err
	}
	start, err := w.Feed.Sync(ctx)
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
	return w.publish(ctx, start, nil)
}

// stage scans all likes and events, and copies those of the last week to temporary rows; see [staged].
func (w *worker) stage(ctx context.Context) error {
	hash, id, rows, logged := w.Feed.Hasher(), int64(0), 0, time.Now()
	return w.scan(ctx, func(entries []outbox.Entry) error {
		if rows += len(entries); time.Since(logged) > 10*time.Second {
			logged = time.Now()
			w.Feed.Log.Info("filling the top lists", "rows_read", rows)
		}
		var data []byte
		for _, e := range entries {
			if b, ok := w.bucketOf(e.Edge, e.After); ok {
				data = b.append(data, int64(hash(e)))
			}
		}
		if id--; data == nil {
			return nil
		}
		return w.job.Save(ctx, outbox.Edit{Put: []outbox.Row{{Table: staged.Table, ID: id, Data: data}}})
	})
}

// unstage sums the likes in the temporary rows by item and minute, and then deletes those rows. If an edge has
// changed since the given position in the change feed, unstage uses the state that the edge had at that position.
func (w *worker) unstage(ctx context.Context, start changes.Cursor) error {
	hash, written, deltas := w.Feed.Hasher(), map[uint64]bool{}, map[bucket]int64{}
	end, err := w.Feed.Sync(ctx)
	for at := start; err == nil && at.Position < end.Position; {
		at, _, err = w.Feed.Scan(ctx, at, maxStep, func(e outbox.Entry, _ time.Time) bool {
			edge := hash(e)
			if b, ok := w.bucketOf(e.Edge, e.Before); ok && !written[edge] {
				deltas[b]++
			}
			written[edge] = true
			return true
		})
	}
	if err != nil {
		return err
	}
	err = outbox.Walk(ctx, w.db, staged, func(row outbox.Row) error {
		eachBucket(row.Data, func(b bucket, edge int64) {
			if !written[uint64(edge)] {
				deltas[b]++
			}
		})
		if len(deltas) < maxStep {
			return nil
		}
		defer clear(deltas)
		return w.job.Save(ctx, outbox.Edit{Put: w.bucketRows(deltas)})
	})
	if err != nil {
		return err
	}
	return w.job.Save(ctx, outbox.Edit{Delete: []outbox.Range{staged}, Put: w.bucketRows(deltas)})
}

// scan visits all edges and events.
func (w *worker) scan(ctx context.Context, visit func([]outbox.Entry) error) error {
	s, err := w.Stores(ctx)
	if err != nil {
		return err
	}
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
	for n, db := range w.Feed.Databases {
		err := tables.Walk(ctx, db.Tables(), t, func(rows []tables.Row) error {
			return visit(slices.DeleteFunc(rows, func(r tables.Row) bool { return s.Slots.Cluster(t.ItemOf(r)) != n }))
		})
		if err != nil {
			return err
		}
	}
	now, err := w.Stores(ctx)
	if err == nil && now.Slots != s.Slots {
		return errors.New("slots were moved while the top lists were filled")
	}
	return err
}

// recountAll builds the all-time lists from all stored counts.
func (w *worker) recountAll(ctx context.Context) error {
	w.job.State.StartingTotals = maps.Clone(w.Feed.StartingTotals)
	for b := range w.allTime {
		w.allTime[b], w.windows.dirty[b] = new(ranking), true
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
