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
	_ store.SharedCache = SharedCache{}
	_ store.Recents     = Recents{}
)

// Master is a simulated Redis master: its replication id and its data.
type Master struct {
	ID               int
	Entries, Recents map[store.CacheKey]*CacheEntry
	Heartbeats       map[[2]int]store.Heartbeat // by database and partition
	Sets             map[likes.UserID]SetEntry
	Log              *ChangeLog // nil until it is read
	promoted         time.Time
}

// CacheEntry is a key: value and marks have one expiry, and each carries the replication id under
// which it was written.
type CacheEntry struct {
	Value  *store.CacheValue
	ID     int
	Leases map[store.LeaseID]int
	Until  time.Time // zero: never
}

// NewMaster returns an empty master.
func NewMaster() *Master {
	return &Master{Entries: map[store.CacheKey]*CacheEntry{}, Recents: map[store.CacheKey]*CacheEntry{}, Heartbeats: map[[2]int]store.Heartbeat{}, Sets: map[likes.UserID]SetEntry{}}
}

// Clone returns a copy, as a replica has one.
func (r *Master) Clone() *Master {
	return &Master{ID: r.ID, Entries: cloneEntries(r.Entries), Recents: cloneEntries(r.Recents), Heartbeats: maps.Clone(r.Heartbeats), Sets: maps.Clone(r.Sets)}
}

func cloneEntries(from map[store.CacheKey]*CacheEntry) map[store.CacheKey]*CacheEntry {
	to := make(map[store.CacheKey]*CacheEntry, len(from))
	for k, v := range from {
		v := *v
		v.Leases = maps.Clone(v.Leases)
		to[k] = &v
	}
	return to
}

// Evict drops one of the cells.
func Evict(of map[store.CacheKey]*CacheEntry, draw func(n int) int) {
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

// SharedCache simulates the [store.SharedCache] of pkg/store/redis.
type SharedCache struct{ *Node }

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
func (w *World) At(q *Master, in map[store.CacheKey]*CacheEntry, key store.CacheKey) *CacheEntry {
	now := time.Now()
	x := in[key]
	if x == nil || !x.Until.IsZero() && !now.Before(x.Until) {
		x = &CacheEntry{Leases: map[store.LeaseID]int{}}
		in[key] = x
	}
	if w.Without.History {
		return x
	}
	if x.Value != nil && x.ID != q.ID {
		x.Value = nil
	}
	for m, of := range x.Leases {
		if of != q.ID {
			delete(x.Leases, m)
		}
	}
	return x
}

// each runs a request for each node of the cache: half of the keys may fail alone.
func (k *Node) each(kind string, keys []store.CacheKey, failed func(i int, err error), do func(q *Master, i int)) {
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

func ofCells(q *Master) map[store.CacheKey]*CacheEntry   { return q.Entries }
func ofRecents(q *Master) map[store.CacheKey]*CacheEntry { return q.Recents }

func (k *Node) get(keys []store.CacheKey, out []store.CacheEntry, in func(*Master) map[store.CacheKey]*CacheEntry) {
	got := make([]store.CacheEntry, len(keys))
	k.each("get", keys, func(i int, err error) { got[i] = store.CacheEntry{Err: err} }, func(q *Master, i int) {
		if x := k.world.At(q, in(q), keys[i]); x.Value != nil {
			got[i] = store.CacheEntry{CacheValue: *x.Value, Present: true, Leased: len(x.Leases) > 0}
		}
	})
	copy(out, got)
}

func (k *Node) drop(keys []store.CacheKey, out []error, in func(*Master) map[store.CacheKey]*CacheEntry) {
	keys = slices.Clone(keys)
	k.each("evict", keys, answers(out), func(q *Master, i int) { delete(in(q), keys[i]) })
}

func answers(out []error) func(int, error) { return func(i int, err error) { out[i] = err } }

func nothing(int, error) {}

// Get implements [store.SharedCache].
func (c SharedCache) Get(_ context.Context, keys []store.CacheKey, out []store.CacheEntry) {
	c.get(keys, out, ofCells)
}

// TakeLeases implements [store.SharedCache].
func (c SharedCache) TakeLeases(_ context.Context, id store.LeaseID, keys []store.CacheKey, out []error) {
	keys = slices.Clone(keys) // it may be performed later
	failed := answers(out)
	if c.world.Without.SureMark {
		failed = nothing
	}
	c.each("mark", keys, failed, func(q *Master, i int) {
		x := c.world.At(q, q.Entries, keys[i])
		x.Leases[id] = q.ID
		if x.Until.IsZero() {
			x.Until = time.Now().Add(20 * time.Second)
		}
	})
}

// Put implements [store.SharedCache].
func (c SharedCache) Put(_ context.Context, id store.LeaseID, keys []store.CacheKey, values []store.CacheValue, out []error) {
	keys, values = slices.Clone(keys), slices.Clone(values) // it may be performed later
	w, failed := c.world, answers(out)
	if w.Without.Confirm {
		failed = nothing
	}
	none := store.LeaseID{}
	c.each("put", keys, failed, func(q *Master, i int) {
		x := w.At(q, q.Entries, keys[i])
		_, had := x.Leases[id]
		delete(x.Leases, id)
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
			delete(q.Entries, keys[i])
		}
	})
}

// Drop implements [store.SharedCache].
func (c SharedCache) Drop(_ context.Context, keys []store.CacheKey, out []error) {
	c.drop(keys, out, ofCells)
}

// Get implements [store.Recents].
func (c Recents) Get(_ context.Context, keys []store.CacheKey, out []store.CacheEntry) {
	c.get(keys, out, ofRecents)
}

// Note implements [store.Recents].
func (c Recents) Note(_ context.Context, keys []store.CacheKey, values []store.CacheValue, out []error) {
	keys, values = slices.Clone(keys), slices.Clone(values)
	c.each("note", keys, answers(out), func(q *Master, i int) {
		x := c.world.At(q, q.Recents, keys[i])
		if v := values[i]; x.Value == nil || x.Value.YieldsTo(v, true) {
			x.Value, x.ID, x.Until = &v, q.ID, time.Now().Add(c.ttl())
		}
	})
}

// Drop implements [store.Recents].
func (c Recents) Drop(_ context.Context, keys []store.CacheKey, out []error) {
	c.drop(keys, out, ofRecents)
}
