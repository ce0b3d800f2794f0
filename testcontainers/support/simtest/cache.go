package simtest

import (
	"context"
	"maps"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

var (
	_ store.Cells   = Cells{}
	_ store.Recents = Recents{}
)

// Master is a simulated Redis master: its replication id and its data.
type Master struct {
	ID             int
	Cells, Recents map[store.CellKey]*Cell
	Beats          map[[2]int]store.Beat // by database and partition
	Sets           map[likes.UserID]SetEntry
	Log            *ChangeLog // nil until it is read
	promoted       time.Time
}

// Cell is a key: value and marks have one expiry, and each carries the replication id under
// which it was written.
type Cell struct {
	Value *store.CellValue
	ID    int
	Marks map[store.MarkID]int
	Until time.Time // zero: never
}

// NewMaster returns an empty master.
func NewMaster() *Master {
	return &Master{Cells: map[store.CellKey]*Cell{}, Recents: map[store.CellKey]*Cell{}, Beats: map[[2]int]store.Beat{}, Sets: map[likes.UserID]SetEntry{}}
}

// Clone returns a copy, as a replica has one.
func (r *Master) Clone() *Master {
	return &Master{ID: r.ID, Cells: cloneCells(r.Cells), Recents: cloneCells(r.Recents), Beats: maps.Clone(r.Beats), Sets: maps.Clone(r.Sets)}
}

func cloneCells(from map[store.CellKey]*Cell) map[store.CellKey]*Cell {
	to := make(map[store.CellKey]*Cell, len(from))
	for k, v := range from {
		v := *v
		v.Marks = maps.Clone(v.Marks)
		to[k] = &v
	}
	return to
}

// Evict drops one of the cells.
func Evict(of map[store.CellKey]*Cell, draw func(n int) int) {
	if keys := slices.SortedFunc(maps.Keys(of), likes.Edge.Compare); len(keys) > 0 {
		delete(of, keys[draw(len(keys))])
	}
}

// Without selects the cache rules that a variant disables.
type Without struct {
	History  bool // accept values and leases from another replication id
	Youth    bool // use long TTLs right after a failover
	OwnMark  bool // fill an empty entry after its lease is gone
	Mark     bool // fill an empty entry without a lease
	Compare  bool // let an older value replace a newer one
	SureMark bool // trust a lease whose request failed
	Confirm  bool // trust a put whose request failed
}

// Cells simulates the [store.Cells] of pkg/store/redis.
type Cells struct{ *Node }

// Recents simulates [store.Recents].
type Recents struct{ *Node }

// The times to live, and for how long a replication id is young.
const long, short, young = time.Hour, 2 * time.Second, 3 * time.Second

func (k *Node) ttl() time.Duration {
	if !k.world.Without.Youth && time.Since(k.known) < young {
		return short
	}
	return long
}

// At returns the key's cell in one of a master's maps, without what has expired or was
// written under another replication id.
func (w *World) At(q *Master, in map[store.CellKey]*Cell, key store.CellKey) *Cell {
	now := time.Now()
	x := in[key]
	if x == nil || !x.Until.IsZero() && !now.Before(x.Until) {
		x = &Cell{Marks: map[store.MarkID]int{}}
		in[key] = x
	}
	if w.Without.History {
		return x
	}
	if x.Value != nil && x.ID != q.ID {
		x.Value = nil
	}
	for m, of := range x.Marks {
		if of != q.ID {
			delete(x.Marks, m)
		}
	}
	return x
}

// each runs a request for each node of the cache: half of the keys may fail alone.
func (k *Node) each(kind string, keys []store.CellKey, failed func(i int, err error), do func(q *Master, i int)) {
	for half := range 2 {
		var of []int
		for i, key := range keys {
			sum := int64(key.Item.ID) + int64(key.User)
			if int(sum)%2 != half {
				continue
			}
			if err := k.reachNode(sum); err != nil {
				failed(i, err)
			} else {
				of = append(of, i)
			}
		}
		if len(of) == 0 {
			continue
		}
		err := k.Ask(kind, func(q *Master) {
			for _, i := range of {
				do(q, i)
			}
		})
		for _, i := range of {
			if err != nil {
				failed(i, err)
			}
		}
	}
}

func ofCells(q *Master) map[store.CellKey]*Cell   { return q.Cells }
func ofRecents(q *Master) map[store.CellKey]*Cell { return q.Recents }

func (k *Node) get(keys []store.CellKey, out []store.Cell, in func(*Master) map[store.CellKey]*Cell) {
	got := make([]store.Cell, len(keys))
	k.each("get", keys, func(i int, err error) { got[i] = store.Cell{Err: err} }, func(q *Master, i int) {
		if x := k.world.At(q, in(q), keys[i]); x.Value != nil {
			got[i] = store.Cell{CellValue: *x.Value, Present: true, Marked: len(x.Marks) > 0}
		}
	})
	copy(out, got)
}

func (k *Node) drop(keys []store.CellKey, out []error, in func(*Master) map[store.CellKey]*Cell) {
	keys = slices.Clone(keys)
	k.each("evict", keys, answers(out), func(q *Master, i int) { delete(in(q), keys[i]) })
}

func answers(out []error) func(int, error) { return func(i int, err error) { out[i] = err } }

func nothing(int, error) {}

// Get implements [store.Cells].
func (c Cells) Get(_ context.Context, keys []store.CellKey, out []store.Cell) {
	c.get(keys, out, ofCells)
}

// Mark implements [store.Cells].
func (c Cells) Mark(_ context.Context, id store.MarkID, keys []store.CellKey, out []error) {
	keys = slices.Clone(keys) // it may be performed later
	failed := answers(out)
	if c.world.Without.SureMark {
		failed = nothing
	}
	c.each("mark", keys, failed, func(q *Master, i int) {
		x := c.world.At(q, q.Cells, keys[i])
		x.Marks[id] = q.ID
		if x.Until.IsZero() {
			x.Until = time.Now().Add(20 * time.Second)
		}
	})
}

// Put implements [store.Cells].
func (c Cells) Put(_ context.Context, id store.MarkID, keys []store.CellKey, values []store.CellValue, out []error) {
	keys, values = slices.Clone(keys), slices.Clone(values) // it may be performed later
	w, failed := c.world, answers(out)
	if w.Without.Confirm {
		failed = nothing
	}
	none := store.MarkID{}
	c.each("put", keys, failed, func(q *Master, i int) {
		x := w.At(q, q.Cells, keys[i])
		_, had := x.Marks[id]
		delete(x.Marks, id)
		v := values[i]
		w.Say("%s puts %v of %v, mark %v, over %v", c.Name, v, keys[i], had, x.Value)
		switch {
		case x.Value != nil:
			if x.Value.YieldsTo(v, keys[i].User != 0) || w.Without.Compare {
				x.Value, x.Until = &v, time.Now().Add(c.ttl())
			}
		case had, w.Without.OwnMark && id != none, w.Without.Mark && id == none:
			x.Value, x.ID, x.Until = &v, q.ID, time.Now().Add(c.ttl())
		case !w.Without.OwnMark:
			delete(q.Cells, keys[i])
		}
	})
}

// Drop implements [store.Cells].
func (c Cells) Drop(_ context.Context, keys []store.CellKey, out []error) { c.drop(keys, out, ofCells) }

// Get implements [store.Recents].
func (c Recents) Get(_ context.Context, keys []store.CellKey, out []store.Cell) {
	c.get(keys, out, ofRecents)
}

// Note implements [store.Recents].
func (c Recents) Note(_ context.Context, keys []store.CellKey, values []store.CellValue, out []error) {
	keys, values = slices.Clone(keys), slices.Clone(values)
	c.each("note", keys, answers(out), func(q *Master, i int) {
		x := c.world.At(q, q.Recents, keys[i])
		if v := values[i]; x.Value == nil || x.Value.YieldsTo(v, true) {
			x.Value, x.ID, x.Until = &v, q.ID, time.Now().Add(c.ttl())
		}
	})
}

// Drop implements [store.Recents].
func (c Recents) Drop(_ context.Context, keys []store.CellKey, out []error) {
	c.drop(keys, out, ofRecents)
}
