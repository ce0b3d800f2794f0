package sqlite

import (
	"bytes"
	"context"
	"database/sql/driver"
	"errors"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/outbox"
)

var _ store.CountLedger = (*Store)(nil)

const (
	ofKey = " counter = ?1 AND item_type = ?2 AND item_id = ?3"

	upsertRedo statement = "INSERT INTO likectl_redo VALUES (?,?,?) ON CONFLICT DO UPDATE SET redo = excluded.redo"
	selectRedo statement = `SELECT next, (SELECT redo FROM likectl_redo WHERE ?3 AND topic = ?1 AND partition = ?2)
		FROM likectl_log WHERE topic = ?1 AND partition = ?2`
	deleteRedo statement = `DELETE FROM likectl_redo WHERE topic = ?1 AND partition = ?2
		AND EXISTS (SELECT 1 FROM likectl_log WHERE topic = ?1 AND partition = ?2 AND epoch = ?3 AND next = ?4)`

	addDelta statement = `INSERT INTO edge_counts (counter, item_type, item_id, shard, count, changes)
		VALUES (?1, ?2, ?3, (?4 + 1) * EXISTS (SELECT 1 FROM edge_counts WHERE` + ofKey + ` AND shards > 0), ?5, 1)
		ON CONFLICT DO UPDATE SET count = count + excluded.count, changes = changes + 1
		RETURNING shard, count, (generation << 40) + changes`
	selectSum statement = "SELECT sum(count), (max(generation) << 40) + sum(changes) FROM edge_counts WHERE" + ofKey + " AND ?4 IN (0, shard)"

	selectShapes = `SELECT b.counter, b.item_type, b.item_id, sum(k.count), (b.generation << 40) + sum(k.changes), b.shards, b.cause, b.rate, b.busy_at
		FROM edge_counts AS b CROSS JOIN edge_counts AS k USING (counter, item_type, item_id) WHERE `
	selectShape   statement = selectShapes + ofKey + " AND b.shard = 0 GROUP BY 1, 2, 3"
	selectSharded statement = selectShapes + "b.shards > 0 GROUP BY 1, 2, 3 ORDER BY 1, 2, 3"
	deleteCount   statement = "DELETE FROM edge_counts WHERE" + ofKey
	insertCount   statement = `INSERT INTO edge_counts (counter, item_type, item_id, shard, count, changes, generation, shards, rate, busy_at, cause)
		VALUES (?,?,?,?,?,0,?,?,?,?,?)`
	updateBusy statement = "UPDATE edge_counts SET rate = ?4, busy_at = ?5 WHERE" + ofKey + " AND shards > 0"

	selectCountKeys statement = `SELECT counter, item_type, item_id FROM edge_counts
		WHERE (counter, item_type, item_id) > (?,?,?) AND shard = 0 ORDER BY 1, 2, 3 LIMIT ?`
	sampleCountKeys statement = "SELECT counter, item_type, item_id, count(*) OVER () FROM edge_counts WHERE shard = 0 ORDER BY random() LIMIT ?"

	selectPlacements statement = "SELECT topic, partitions, stripes, keyspace FROM likectl_placements ORDER BY topic"
	insertPlacement  statement = "INSERT INTO likectl_placements VALUES (?,?,?,?) ON CONFLICT DO NOTHING"
	deletePlacement  statement = "DELETE FROM likectl_placements WHERE topic = ?"
)

// CommitCounts implements [store.CountLedger].
func (s *Store) CommitCounts(ctx context.Context, w store.CountWindow) (done store.Committed, err error) {
	if err := w.Check(); err != nil {
		return done, err
	}
	err = s.writeWithDirtyRow(ctx, "apply the log", nil, func(ctx context.Context, c *conn) error {
		if done, err = s.applyWindow(ctx, c, w.Window); err != nil {
			return err
		}
		for i := range done.Changed { // so far Changed holds only tallies, whose new rows are in s.batch.count
			done.Changed[i].Version = s.batch.count[i].Version.N
		}
		for i, a := range w.Advances {
			c.bindText(w.Topic)
			c.bind(int64(a.Partition))
			c.bindBytes(append([]byte{}, w.Redo[i]...))
			if err := c.exec(ctx, upsertRedo, 1); err != nil {
				return err
			}
		}
		for _, r := range w.Removed {
			s.dirty.addKey(r.Edge)
			hash := s.HashUser(r.User)
			c.bind(number01(r.Liked), number01(!r.Liked), 0)
			c.bindBytes(hash[:])
			if err := c.exec(ctx, addToErasure, 1); err != nil {
				return err
			}
		}
		var entries []byte
		if c.recorder.on && w.Changes != nil {
			entries = w.Changes()
		}
		if err := c.record(ctx, outbox.Registers, entries); err != nil {
			return err
		}
		return c.addDeltas(ctx, w.Deltas, &done)
	})
	return windowResult(w.Topic, done, err)
}

// addDeltas applies the deltas to the counters. It appends each changed row to done.Changed once, with the row's final value.
func (c *conn) addDeltas(ctx context.Context, deltas []store.Delta, done *store.Committed) error {
	for _, d := range deltas {
		c.bindKey(d.Key)
		c.bind(int64(d.Stripe), d.N)
		err := c.query(ctx, addDelta, 1, func(v []driver.Value) {
			row := store.Counted{Key: d.Key, N: number(v[1]), Version: number(v[2])}
			if number(v[0]) > 0 {
				row.Key = d.Shard(d.Stripe)
			}
			if n := len(done.Changed); n > 0 && done.Changed[n-1].Key == row.Key {
				done.Changed = done.Changed[:n-1]
			}
			done.Changed = append(done.Changed, row)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// ReadCounts implements [store.CountLedger].
func (s *Store) ReadCounts(ctx context.Context, q store.CountQuery) (store.CountSnapshot, error) {
	out := q.NewSnapshot()
	err := s.snapshot(ctx, "read counts", func(r *conn) error {
		epoch, err := r.int(ctx, selectEpoch)
		out.Epoch = likes.Epoch(epoch)
		for i := 0; err == nil && i < len(q.Keys); i++ {
			err = r.readCount(ctx, &out.Counts[i])
		}
		for i := 0; err == nil && i < len(q.Users); i++ {
			hash := s.HashUser(q.Users[i])
			r.bindBytes(hash[:])
			err = r.query(ctx, selectErased, 1, func(v []driver.Value) {
				if out.ErasureStates[i] = store.Erased; number(v[1]) == 0 {
					out.ErasureStates[i] = store.MergeAnnounced
				}
			})
		}
		for i := 0; err == nil && i < len(q.Partitions); i++ {
			r.bindText(q.Topic)
			r.bind(int64(q.Partitions[i]), number01(q.Redo))
			err = r.query(ctx, selectRedo, 1, func(v []driver.Value) {
				redo, _ := v[1].([]byte)
				out.Next[i], out.Redo[i] = number(v[0]), bytes.Clone(redo)
			})
		}
		return err
	})
	return out, err
}

func (c *conn) readCount(ctx context.Context, out *store.Counted) error {
	if out.Counter.IsTally() {
		var row [1]store.CountRow
		_, err := c.counts(ctx, []store.Key{out.Key}, row[:])
		out.N, out.Version = row[0].N, row[0].Version.N
		return err
	}
	whole, stripe := out.Whole()
	c.bindKey(whole)
	c.bind(int64(stripe + 1))
	return c.query(ctx, selectSum, 1, func(v []driver.Value) { out.N, out.Version = number(v[0]), number(v[1]) })
}

// ClearRedo implements [store.CountLedger].
func (s *Store) ClearRedo(ctx context.Context, topic string, of store.PartitionLease) error {
	return s.write(ctx, "clear a redo record", func(ctx context.Context, w *conn) error {
		w.bindText(topic)
		w.bind(int64(of.Partition), of.Epoch, of.Next)
		return w.exec(ctx, deleteRedo, 1)
	})
}

// Reshape implements [store.CountLedger]. It calls change while holding the only write connection, so change
// must not write to the store.
func (s *Store) Reshape(ctx context.Context, k store.Key, change func(*store.Shape) (bool, error)) error {
	var refused error
	err := s.writeWithDirtyRow(ctx, "rewrite a counter", nil, func(ctx context.Context, w *conn) error {
		shape := store.Shape{Key: k}
		w.bindKey(k)
		if err := w.query(ctx, selectShape, 1, func(v []driver.Value) { shape = shapeOf(v) }); err != nil {
			return err
		}
		var ok bool
		if ok, refused = change(&shape); !ok || refused != nil {
			return nil //nolint:nilerr // nothing was written; the callback's error is returned below
		}
		s.dirty.addKey(store.CacheKeyOf(k))
		w.bindKey(k)
		err := w.exec(ctx, deleteCount, 1)
		for shard := 0; err == nil && shard <= shape.Shards; shard++ {
			w.bindKey(k)
			w.bind(int64(shard), shape.N*number01(shard == min(shape.Shards, 1)), shape.NextGeneration())
			w.bind(int64(shape.Shards)*number01(shard == 0), shape.Rate, shape.BusyAt.UnixMicro())
			w.bindText(shape.Cause)
			err = w.exec(ctx, insertCount, 1)
		}
		return err
	})
	return errors.Join(refused, err)
}

func shapeOf(v []driver.Value) store.Shape {
	cause, _ := v[6].(string)
	return store.Shape{
		Key: keyOf(v), N: number(v[3]), Version: number(v[4]), Shards: int(number(v[5])), Cause: cause, Rate: number(v[7]), BusyAt: instant(v[8]),
	}
}

// list runs one query and converts each result row to a T.
func list[T any](ctx context.Context, s *Store, op string, st statement, of func([]driver.Value) T, args ...int64) (all []T, err error) {
	err = s.read(ctx, op, func(r *conn) error {
		r.bind(args...)
		return r.query(ctx, st, 1, func(v []driver.Value) { all = append(all, of(v)) })
	})
	return all, err
}

func keyArgs(k store.Key, more ...int64) []int64 {
	return slices.Concat([]int64{int64(k.Counter), int64(k.Item.Type), int64(k.Item.ID)}, more)
}

// ShardedCounts implements [store.CountLedger].
func (s *Store) ShardedCounts(ctx context.Context) ([]store.Shape, error) {
	return list(ctx, s, "read the sharded counters", selectSharded, shapeOf)
}

// NoteBusy implements [store.CountLedger].
func (s *Store) NoteBusy(ctx context.Context, k store.Key, rate int64, at time.Time) error {
	return s.write(ctx, "record the rate of a hot counter", func(ctx context.Context, w *conn) error {
		w.bind(keyArgs(k, rate, at.UnixMicro())...)
		return w.exec(ctx, updateBusy, 1)
	})
}

// CountKeys implements [store.CountLedger].
func (s *Store) CountKeys(ctx context.Context, after store.Key, limit int) ([]store.Key, error) {
	return list(ctx, s, "list counters", selectCountKeys, keyOf, keyArgs(after, int64(limit))...)
}

// SampleCounts implements [store.CountLedger].
func (s *Store) SampleCounts(ctx context.Context, n int) (keys []store.Key, total int64, err error) {
	keys, err = list(ctx, s, "pick counters", sampleCountKeys, func(v []driver.Value) store.Key {
		total = number(v[3])
		return keyOf(v)
	}, int64(n))
	return keys, total, err
}

// Placements implements [store.CountLedger].
func (s *Store) Placements(ctx context.Context) ([]store.Placement, error) {
	return list(ctx, s, "read where the edges are", selectPlacements, func(v []driver.Value) (p store.Placement) {
		p.Topic, _ = v[0].(string)
		p.Keyspace, _ = v[3].(string)
		p.Partitions, p.Stripes = int(number(v[1])), int(number(v[2]))
		return p
	})
}

// Place implements [store.CountLedger].
func (s *Store) Place(ctx context.Context, p store.Placement) error {
	return s.write(ctx, "record where the edges are", func(ctx context.Context, w *conn) error {
		if w.bindText(p.Topic); p.Partitions == 0 {
			return w.exec(ctx, deletePlacement, 1)
		}
		w.bind(int64(p.Partitions), int64(p.Stripes))
		w.bindText(p.Keyspace)
		return w.exec(ctx, insertPlacement, 1)
	})
}
