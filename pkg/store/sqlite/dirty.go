package sqlite

import (
	"context"
	"database/sql/driver"
	"encoding/binary"
	"math"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

const (
	insertDirty statement = "INSERT INTO cache_dirty (at, cells) VALUES (?, ?) RETURNING id"
	selectDirty statement = "SELECT id, cells FROM cache_dirty WHERE at <= ? OR at > ? ORDER BY id LIMIT ?"
	deleteDirty statement = "DELETE FROM cache_dirty WHERE id IN (VALUES {(?)})"
	countDirty  statement = "SELECT count(*), min(at) FROM (SELECT at FROM cache_dirty ORDER BY id LIMIT ?)"
)

// cellSize is the encoded size of one cache key in a dirty row.
const cellSize = 20

// dirtyLog collects the cache keys for the current transaction's dirty row.
type dirtyLog struct {
	// cached is set if there is a cache in front of the database.
	cached bool
	cells  []byte
}

// addKey adds a cache key to this transaction's dirty row.
func (d *dirtyLog) addKey(k store.CacheKey) {
	if !d.cached {
		return
	}
	d.cells = binary.BigEndian.AppendUint16(d.cells, uint16(k.Counter))
	d.cells = binary.BigEndian.AppendUint16(d.cells, uint16(k.Item.Type))
	d.cells = binary.BigEndian.AppendUint64(d.cells, uint64(k.Item.ID)) //nolint:gosec // only the signedness changes; no bits are lost
	d.cells = binary.BigEndian.AppendUint64(d.cells, uint64(k.User))    //nolint:gosec // only the signedness changes; no bits are lost
}

func (d *dirtyLog) addEdges(rows []edgeRow) {
	for i := range rows {
		d.addKey(rows[i].edge)
	}
}

// insert writes the transaction's dirty row and returns its id, or 0 if there are no keys.
func (d *dirtyLog) insert(ctx context.Context, w *conn) (id int64, err error) {
	if len(d.cells) == 0 {
		return 0, nil
	}
	defer func() { d.cells = d.cells[:0] }()
	w.bind(time.Now().UnixMicro())
	w.bindBytes(d.cells)
	err = w.query(ctx, insertDirty, 1, func(v []driver.Value) { id = number(v[0]) })
	return id, err
}

// writeWithDirtyRow runs fn in a write transaction. Before committing, it inserts a dirty row with the cache keys
// that fn added to s.dirty.
func (s *Store) writeWithDirtyRow(ctx context.Context, op string, dirty *int64, fn func(context.Context, *conn) error) error {
	var id int64
	err := s.write(ctx, op, func(ctx context.Context, w *conn) (err error) {
		s.dirty.cells = s.dirty.cells[:0]
		if err := fn(ctx, w); err != nil {
			return err
		}
		id, err = s.dirty.insert(ctx, w)
		return err
	})
	if err == nil && dirty != nil {
		*dirty = id
	}
	return err
}

// Dirty implements [store.DirtyLog]. It treats rows with a future timestamp as old, because they were written
// before this machine's clock was set back.
func (s *Store) Dirty(ctx context.Context, age time.Duration, limit int) ([]store.Dirty, error) {
	if err := store.CheckDirty(limit); err != nil {
		return nil, err
	}
	var rows []store.Dirty
	err := s.read(ctx, "read pending cache updates", func(r *conn) error {
		now := time.Now()
		r.bind(now.Add(-age).UnixMicro(), now.UnixMicro(), int64(limit))
		return r.query(ctx, selectDirty, 1, func(v []driver.Value) { rows = append(rows, dirtyOf(v)) })
	})
	return rows, err
}

func dirtyOf(v []driver.Value) store.Dirty {
	cells, _ := v[1].([]byte)
	d := store.Dirty{ID: number(v[0])}
	for ; len(cells) >= cellSize; cells = cells[cellSize:] {
		d.Keys = append(d.Keys, store.CacheKey{
			Counter: likes.Counter(binary.BigEndian.Uint16(cells)), //nolint:gosec // only the signedness changes; no bits are lost
			Item: likes.Item{
				Type: likes.ItemType(binary.BigEndian.Uint16(cells[2:])), //nolint:gosec // only the signedness changes; no bits are lost
				ID:   likes.ItemID(binary.BigEndian.Uint64(cells[4:])),   //nolint:gosec // only the signedness changes; no bits are lost
			},
			User: likes.UserID(binary.BigEndian.Uint64(cells[12:])), //nolint:gosec // only the signedness changes; no bits are lost
		})
	}
	return d
}

// State implements [store.DirtyLog] in one snapshot.
func (s *Store) State(ctx context.Context, keys []store.CacheKey, out []store.CacheValue) error {
	if len(keys) == 0 {
		return nil
	}

	counters := make([]store.Key, 0, len(keys))
	edges := make([]likes.Edge, 0, len(keys))
	for _, k := range keys {
		if k.User == 0 {
			counters = append(counters, store.KeyOf(k))
		} else {
			edges = append(edges, k)
		}
	}
	counters = append(counters, store.Key{}) // a dummy key, so that the epoch is always read
	hashes := make([]store.UserHash, len(edges))
	for i, e := range edges {
		hashes[i] = s.HashUser(e.User)
	}

	var epoch likes.Epoch
	counts := make([]store.CountRow, len(counters))
	registers := make([]likes.Register, len(edges))
	erased := make([]bool, len(edges))
	err := s.snapshot(ctx, "read values for the cache", func(r *conn) (err error) {
		if epoch, err = r.counts(ctx, counters, counts); err != nil {
			return err
		}
		if err := r.registers(ctx, edges, registers); err != nil {
			return err
		}
		return r.areErased(ctx, hashes, erased, false)
	})
	if err != nil {
		return err
	}

	// Merge the counts and the edges back into the order of the keys.
	c, e := 0, 0
	for i, k := range keys {
		out[i] = store.CacheValue{Epoch: epoch}
		if k.User == 0 {
			out[i].Version = counts[c].Version.N
			out[i].N = counts[c].N
			c++
			continue
		}
		out[i].Version = int64(registers[e].Clock)
		out[i].N = number01(registers[e].Liked)
		if erased[e] && registers[e].Clock == 0 {
			out[i].Version = math.MaxInt64
		}
		e++
	}
	return nil
}

// Clean implements [store.DirtyLog]. Each call costs one fsync.
func (s *Store) Clean(ctx context.Context, ids []int64) error {
	if len(ids) == 0 {
		return nil
	}
	return s.write(ctx, "remove dirty rows", func(ctx context.Context, w *conn) error {
		for len(ids) > 0 {
			n := chunk(len(ids))
			w.bind(ids[:n]...)
			if err := w.exec(ctx, deleteDirty, n); err != nil {
				return err
			}
			ids = ids[n:]
		}
		return nil
	})
}

// DirtyRows implements [store.DirtyLog].
func (s *Store) DirtyRows(ctx context.Context, limit int) (rows int, oldest time.Duration, err error) {
	if err := store.CheckDirty(limit); err != nil {
		return 0, 0, err
	}
	err = s.read(ctx, "count pending cache updates", func(r *conn) error {
		r.bind(int64(limit))
		return r.query(ctx, countDirty, 1, func(v []driver.Value) {
			rows = int(number(v[0]))
			if rows > 0 {
				oldest = max(0, time.Since(time.UnixMicro(number(v[1]))))
			}
		})
	})
	return rows, oldest, err
}
