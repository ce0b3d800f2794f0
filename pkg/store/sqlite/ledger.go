package sqlite

import (
	"context"
	"database/sql/driver"
	"errors"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

var (
	_ store.Ledger      = (*Store)(nil)
	_ store.EventLedger = (*Store)(nil)
)

const (
	advancePartition statement = `UPDATE likectl_log SET next = ?, unpublished = ?, until = ?
		WHERE topic = ? AND partition = ? AND epoch = ? AND next = ? AND member <> '' RETURNING 1`
	selectOffsets statement = "SELECT partition, next FROM likectl_log WHERE topic = ?"
	selectEvents  statement = `SELECT k.column1 FROM (VALUES {(#,?,?,?,?)}) AS k CROSS JOIN tally_events AS e
		ON e.event_id = k.column5 AND e.counter = k.column2 AND e.item_type = k.column3 AND e.item_id = k.column4`
)

// CommitWindow implements [store.Ledger].
func (s *Store) CommitWindow(ctx context.Context, w store.Window) (done store.Committed, err error) {
	if err := w.Check(); err != nil {
		return done, err
	}
	err = s.writeWithDirtyRow(ctx, "apply the log", nil, func(ctx context.Context, c *conn) (err error) {
		done, err = s.applyWindow(ctx, c, w)
		return err
	})
	return windowResult(w.Topic, done, err)
}

// applyWindow applies a window in the open transaction.
func (s *Store) applyWindow(ctx context.Context, c *conn, w store.Window) (done store.Committed, err error) {
	if err := c.advance(ctx, w); err != nil {
		return done, err
	}
	epoch, err := c.int(ctx, selectEpoch)
	if err != nil {
		return done, err
	}
	done.Epoch = likes.Epoch(epoch)
	err = s.batch.window(ctx, c, s, w, &done)
	return done, err
}

// windowResult returns the result of a window's transaction, and converts a fencedError to ErrFenced.
func windowResult(topic string, done store.Committed, err error) (store.Committed, error) {
	var fenced *fencedError
	switch {
	case errors.As(err, &fenced):
		return store.Committed{}, likes.Errorf(likes.ErrFenced,
			"apply a window of topic %s: partition %d is not at offset %d in lease %d, nothing was applied", topic, fenced.Partition, fenced.From, fenced.Epoch)
	case err != nil:
		return store.Committed{}, err
	default:
		return done, nil
	}
}

// fencedError aborts a window whose lease or offset is out of date.
type fencedError struct{ store.Advance }

func (*fencedError) Error() string { return "the partition is not held as the window says" }

// advance moves the offsets of a window's partitions.
func (c *conn) advance(ctx context.Context, w store.Window) error {
	until := time.Now().Add(w.TTL).UnixMicro()
	for _, a := range w.Advances {
		c.bind(a.To)
		c.bindBytes(appendKeys([]byte{}, a.Unpublished))
		c.bind(until)
		c.bindText(w.Topic)
		c.bind(int64(a.Partition), a.Epoch, a.From)
		moved, err := c.int(ctx, advancePartition)
		if err != nil {
			return err
		}
		if moved == 0 {
			return &fencedError{a}
		}
	}
	return nil
}

// window applies the edges and the events of a window.
func (b *batch) window(ctx context.Context, c *conn, s *Store, w store.Window, done *store.Committed) error {
	if len(w.Writes) > 0 {
		written := make([]store.Written, len(w.Writes))
		if err := b.commit(ctx, c, s.hashKey, s.erasedFilter, store.Commit{Replay: true, Writes: w.Writes}, written); err != nil {
			return err
		}
		for i := range written {
			if written[i].Erased { // the write is in the cache, and the erasure finds no edge for it
				s.dirty.addKey(w.Writes[i].Edge)
			}
		}
		done.Applied += len(b.rows)
		b.appendChanged(done)
	}
	if len(w.Adds) > 0 {
		added := make([]store.Added, len(w.Adds))
		if err := c.insertEvents(ctx, w.Adds, added); err != nil {
			return err
		}
		if err := b.tally(ctx, c, w.Adds, added); err != nil {
			return err
		}
		for i := range added {
			done.Applied += int(number01(added[i].New))
		}
		b.appendChanged(done)
	}
	return nil
}

// appendChanged appends the counters that were just changed to done.Changed. [batch.applyDeltas] has put them at the front of
// b.keys and b.count.
func (b *batch) appendChanged(done *store.Committed) {
	changed := 0
	for _, item := range b.items {
		if item.delta != 0 {
			done.Changed = append(done.Changed, store.Counted{Key: b.keys[changed], N: b.count[changed].N})
			changed++
		}
	}
}

// EdgesAt implements [store.Ledger] in one snapshot.
func (s *Store) EdgesAt(ctx context.Context, topic string, edges []likes.Edge, partitions []int, out []store.EdgeAt) error {
	if len(edges) == 0 {
		return nil
	}
	keys, counts := make([]store.Key, len(edges)), make([]store.CountRow, len(edges))
	registers, hashes, erased := make([]likes.Register, len(edges)), make([]store.UserHash, len(edges)), make([]bool, len(edges))
	for i, e := range edges {
		keys[i], hashes[i] = store.KeyOf(e), s.HashUser(e.User)
	}
	err := s.snapshot(ctx, "read edges and counts", func(r *conn) error {
		if err := r.registers(ctx, edges, registers); err != nil {
			return err
		}
		if err := r.areErased(ctx, hashes, erased, true); err != nil {
			return err
		}
		return r.countsAt(ctx, topic, keys, partitions, counts)
	})
	if err != nil {
		return err
	}
	for i := range edges {
		out[i] = store.EdgeAt{Register: registers[i], Erased: erased[i], Count: counts[i]}
		if erased[i] {
			out[i].Register = likes.Register{}
		}
	}
	return nil
}

// CountsAt implements [store.Ledger] in one snapshot.
func (s *Store) CountsAt(ctx context.Context, topic string, keys []store.Key, partitions []int, out []store.CountRow) error {
	if len(keys) == 0 {
		return nil
	}
	return s.snapshot(ctx, "read counts", func(r *conn) error { return r.countsAt(ctx, topic, keys, partitions, out) })
}

// countsAt reads counters, and sets the version of each to the applied offset of its partition.
func (c *conn) countsAt(ctx context.Context, topic string, keys []store.Key, partitions []int, out []store.CountRow) error {
	epoch, err := c.counts(ctx, keys, out)
	if err != nil {
		return err
	}
	next, err := c.offsets(ctx, topic, partitions[:len(keys)])
	for i := range keys {
		out[i].Version = likes.CountVersion{Epoch: epoch, N: next[partitions[i]]}
	}
	return err
}

// offsets returns the next offset to apply in each partition, indexed by partition number.
func (c *conn) offsets(ctx context.Context, topic string, partitions []int) ([]int64, error) {
	next := make([]int64, slices.Max(partitions)+1)
	c.bindText(topic)
	err := c.query(ctx, selectOffsets, 1, func(v []driver.Value) {
		if p := number(v[0]); p < int64(len(next)) {
			next[p] = number(v[1])
		}
	})
	return next, err
}

// EventsAt implements [store.EventLedger] in one snapshot.
func (s *Store) EventsAt(ctx context.Context, topic string, adds []store.Add, partitions []int, out []store.EventAt) error {
	if len(adds) == 0 {
		return nil
	}
	return s.snapshot(ctx, "look for events", func(r *conn) error {
		next, err := r.offsets(ctx, topic, partitions[:len(adds)])
		if err != nil {
			return err
		}
		for i := range adds {
			out[i] = store.EventAt{Next: next[partitions[i]]}
		}
		return r.knownEvents(ctx, adds, out)
	})
}

// knownEvents sets out[i].Known if the event adds[i] is already stored.
func (c *conn) knownEvents(ctx context.Context, adds []store.Add, out []store.EventAt) error {
	const columns = 4
	for len(adds) > 0 {
		n := min(len(adds), maxRows)
		for i := range adds[:n] {
			c.bindKey(adds[i].Key)
			c.bindBytes(adds[i].Event[:])
		}
		rows := padded(n)
		c.bindNulls((rows - n) * columns)
		if err := c.query(ctx, selectEvents, rows, func(v []driver.Value) { out[number(v[0])].Known = true }); err != nil {
			return err
		}
		adds, out = adds[n:], out[n:]
	}
	return nil
}
