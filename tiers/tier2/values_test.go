package tier2_test

import (
	"context"
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
	"likectl/testcontainers/support/simtest"
)

// Runs with "bursts" test the values in the log of changed counts. Their faults are:
// lag: calls overtake each other;
// slow: reads from the cache and announcements take longer than a poll, and passes leave rows to their writers for as long;
// delay: an announcement fails, and arrives seconds later;
// full: an announcement loses its values;
// old: one instance is of a release that knows no values;
// delete: a counter is deleted, so that its versions start again.
//
// The rules by which package localcache applies a value have no variant. Its TestCounts_FollowAnnouncedValues has a case for each.

const (
	announceFirst variant = "counts are announced before their puts are confirmed"
	deletionValue variant = "a deletion is announced with its value"
	noFallback    variant = "a full log drops values with their keys"
)

// bursts lets all instances write and read one item at a time. A pause follows each burst, because a wrong count in
// memory lasts only until the next write.
func (r *run) bursts(t *testing.T) {
	const pause = bound + 2*time.Second
	<-time.After(pause) // a new instance applies no values
	for range 6 {
		if r.rng.IntN(2) == 0 {
			r.items = append(r.items, likes.Item{Type: 1, ID: likes.ItemID(len(r.items) + 1)})
		}
		item := r.items[len(r.items)-1]
		r.reboot(t, true)
		if r.On("slow") { // one instance fills the cache, so that the others read from there
			r.readCounts(t.Context(), r.nodes[0], item)
			r.calls.Wait()
		}
		if r.rng.IntN(2) == 0 {
			r.fault(t)
		}
		for range 2 + r.rng.IntN(10) {
			<-time.After(time.Duration(r.rng.Int64N(int64(80 * time.Millisecond))))
			r.use(t.Context(), r.nodes[r.rng.IntN(simInstances)], item)
		}
		for range 4 * r.rng.IntN(2) { // the polls that find the last writes meet reads
			<-time.After(time.Duration(r.rng.Int64N(int64(200 * time.Millisecond))))
			r.readEverywhere(t.Context(), item)
		}
		if r.On("delete") && r.rng.IntN(2) == 0 {
			r.deleteViews(t.Context(), item)
			<-time.After(time.Second)
			r.readEverywhere(t.Context(), item)
		}
		<-time.After(pause)
		r.readEverywhere(t.Context(), item)
	}
}

// use starts a view, a like, an unlike or a read.
func (r *run) use(ctx context.Context, k *instance, item likes.Item) {
	switch x := r.rng.IntN(10); {
	case k.Dead.Load():
	case x < 3:
		m := likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: item}}
		binary.BigEndian.PutUint64(m.Event[:], r.rng.Uint64())
		r.write(ctx, k, m)
	case x < 5:
		e := likes.Edge{Counter: likes.Likes, Item: item, User: r.users[r.rng.IntN(len(r.users))]}
		r.write(ctx, k, likes.Mutation{Op: likes.Set + likes.Op(r.rng.IntN(2)), Edge: e})
	default:
		r.readCounts(ctx, k, item)
	}
}

func (r *run) readEverywhere(ctx context.Context, item likes.Item) {
	for _, k := range r.nodes {
		if !k.Dead.Load() {
			r.readCounts(ctx, k, item)
		}
	}
}

func (r *run) readCounts(ctx context.Context, k *instance, item likes.Item) {
	r.calls.Go(func() {
		t0, counters, out := time.Now(), []likes.Counter{likes.Likes, likes.Views}, make([]likes.Count, 2)
		k.service.PageCounts(ctx, counters, []likes.Item{item}, nil, out)
		for n, c := range out {
			r.judgeCount(k, likes.Edge{Counter: counters[n], Item: item}, c, nil, t0)
		}
	})
}

// deleteViews deletes an item's views once the cache has them, evicts their entry, and reconciles the counter.
func (r *run) deleteViews(ctx context.Context, item likes.Item) {
	r.calls.Wait()
	key := store.Key{Counter: likes.Views, Item: item}
	for dirty := true; dirty; <-time.After(50 * time.Millisecond) {
		r.Mu.Lock()
		dirty = len(r.dirty.Rows) > 0
		r.Mu.Unlock()
	}
	r.Mu.Lock()
	delete(r.counts, key)
	delete(r.Redis.Entries, store.CacheKeyOf(key))
	r.history(key, likes.Edge{})
	r.Ops = slices.DeleteFunc(r.Ops, func(o *simtest.Op) bool { return store.KeyOf(o.Edge) == key })
	r.Mu.Unlock()
	for {
		if found, err := r.nodes[0].service.Compare(ctx, []store.Key{key}, false); err == nil && found.Skipped == 0 {
			return
		}
		<-time.After(10 * time.Millisecond)
	}
}

// valuesCache is the cache in runs with bursts.
type valuesCache struct {
	simtest.Watched
	of *node
}

func (k *node) valuesCache() store.SharedCache {
	return valuesCache{simtest.Watched{SharedCache: simtest.SharedCache{Node: k.Node}, NoFallback: k.broken == noFallback}, k}
}

func (c valuesCache) Get(ctx context.Context, keys []store.CacheKey, out []store.CacheEntry) {
	c.Watched.Get(ctx, keys, out)
	c.slowly("get", .7)
}

// slowest limits the delays of the fault "slow".
const slowest = 700 * time.Millisecond

func (c valuesCache) slowly(kind string, chance float64) {
	if c.of.On("slow") && c.Chance(kind, chance) {
		<-time.After(c.Between(kind, 0, slowest))
	}
}

func (c valuesCache) Put(ctx context.Context, id store.LeaseID, keys []store.CacheKey, values []store.CacheValue, out []error) {
	if c.of.broken != announceFirst || !c.Chance("put", 1) {
		c.Watched.Put(ctx, id, keys, values, out)
		return
	}
	keys, values = slices.Clone(keys), slices.Clone(values)
	time.AfterFunc(c.Between("put", 0, 2*simtest.MaxLag), func() { c.Watched.Put(ctx, id, keys, values, make([]error, len(keys))) })
}

func (c valuesCache) Announce(ctx context.Context, keys []store.Key) error {
	if c.of.broken == deletionValue && len(keys) == 1 {
		c.of.Mu.Lock()
		keys = localcache.Announcement([]localcache.Change{{Key: keys[0], Value: c.of.hold(store.CacheKeyOf(keys[0])), Read: time.Now()}})
		c.of.Mu.Unlock()
	}
	if !store.IsPassing(ctx) {
		c.slowly("announce", .5)
	}
	return c.Watched.Announce(ctx, keys)
}
