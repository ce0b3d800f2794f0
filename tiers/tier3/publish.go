package tier3

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/serving/sharedcache"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
)

// unpublished is a counter that may be stale in the cache, with the partition that must publish it.
type unpublished struct {
	store.Key
	state *partitionState
}

// publish writes a window's changed counts to the cache, and reports whether that succeeded. Until it does, the counters
// stay marked as unpublished, both in memory and in the database.
func (l *lane) publish(ctx context.Context, w *window) bool {
	done := w.done
	l.cells, l.values, l.owners = l.cells[:0], l.values[:0], l.owners[:0]
	for _, c := range done.Changed {
		k, stripe := c.Whole()
		s := l.of[l.layout.At(k.Item, c.Stripe)]
		if k.Counter.IsTally() {
			s = l.of[w.tallied[k]]
		}
		s.left[k] = false
		if l.layout.Stripes == 0 {
			c.Version = s.next
		}
		v := store.CacheValue{Epoch: done.Epoch, Version: c.Version, N: c.N}
		if base := baseOf(v, l.layout.Stripes); stripe >= 0 && s.isNewBase(k, base) {
			l.add(unpublished{k, s}, k, base)
		}
		l.add(unpublished{k, s}, c.Key, v)
	}
	return l.offer(ctx)
}

// retryLater schedules [lane.publishPending], unless it is scheduled.
func (l *lane) retryLater() {
	if l.leftDue.IsZero() {
		l.leftDue = time.Now().Add(l.leftWait.Next())
	}
}

// add queues a cache entry for publishing. Entries for the same counter and partition must be added consecutively.
func (l *lane) add(of unpublished, k store.Key, v store.CacheValue) {
	l.cells = append(l.cells, store.CacheKeyOf(k))
	l.values = append(l.values, v)
	l.owners = append(l.owners, of)
}

// publishPending writes the current values of counters whose cache update is still pending. An update stays pending if
// the cache was down, or if the previous lease holder crashed after a commit. For a newly leased partition,
// publishPending runs before the first window.
func (l *lane) publishPending(ctx context.Context) {
	var todo []unpublished
	retryDue := !time.Now().Before(l.leftDue)
	left := 0
	for _, s := range l.leased {
		left += len(s.left)
		if retryDue || s.new {
			for k := range s.left {
				todo = append(todo, unpublished{k, s})
			}
		}
		s.new = false
	}

	if left == 0 {
		l.leftWait.Reset()
	}
	if left == 0 || retryDue {
		l.leftDue = time.Time{}
	}

	if l.cacheBreaker.Up() { // during an outage, sorting the long backlog would be wasted
		slices.SortFunc(todo, func(a, b unpublished) int { return cmp.Or(a.Compare(b.Key), a.state.partition-b.state.partition) })
	}
	for some := range slices.Chunk(todo, putKeys) {
		if !l.cacheBreaker.Up() || l.readPending(ctx, some) != nil {
			l.retryLater()
			return
		}
		if !l.offer(ctx) { // the rest may be on other nodes
			l.retryLater()
		}
	}
}

// readPending queries the database for the counters that still need a cache update, and queues their cache entries. If a
// counter is split into shards, it also queues the shard that the partition writes to. All values come from one snapshot.
func (l *lane) readPending(ctx context.Context, left []unpublished) error {
	keys := make([]store.Key, 0, len(left))
	parts := make([]int, 0, len(left))
	for _, u := range left {
		keys = append(keys, u.Key)
		parts = append(parts, u.state.partition)
	}
	if l.layout.Stripes > 0 {
		for _, u := range left {
			keys = append(keys, u.Shard(l.layout.StripeOf(u.state.partition)))
			parts = append(parts, u.state.partition)
		}
	}

	rows := make([]store.CountRow, len(keys))
	if err := l.breaker.Do(ctx, func(ctx context.Context) error { return l.db.CountsAt(ctx, l.topic, keys, parts, rows) }); err != nil {
		return err
	}

	l.cells, l.values, l.owners = l.cells[:0], l.values[:0], l.owners[:0]
	for i, u := range left {
		l.add(u, u.Key, baseOf(valueOf(rows[i]), l.layout.Stripes))
		if own := i + len(left); own < len(rows) && store.Sharded(rows[i].Version.N) {
			l.add(u, keys[own], valueOf(rows[own]))
		}
	}
	return nil
}

// offer writes the queued values to the cache, and reports whether all writes succeeded. It updates only existing
// entries, because filling an empty entry would require a cache lease.
func (l *lane) offer(ctx context.Context) bool {
	l.errs = size(l.errs, len(l.cells))
	clear(l.errs)
	ok := true
	for from := 0; from < len(l.cells); from += putKeys {
		to := min(from+putKeys, len(l.cells))
		errs, began := l.errs[from:to], time.Now()
		_, failed := sharedcache.Ask(ctx, l.cacheBreaker, errs, func(ctx context.Context) {
			l.backs.Cache.Put(ctx, store.LeaseID{}, l.cells[from:to], l.values[from:to], errs)
		})
		if l.without.unite {
			failed = 0
			clear(errs)
		}
		l.hooks.published(l.n, len(errs), failed, began)
		ok = ok && failed == 0
	}
	l.recordOffered()
	return ok
}

// recordOffered queues the announcements of the offered values, and keeps the counters that failed. While only some of the
// cache's nodes are down, those are announced too, so that instances can go on serving them from memory.
func (l *lane) recordOffered() {
	early := l.cacheBreaker.Up()
	for i, u := range l.owners {
		announced := u.state.left[u.Key]
		dueAnyway := early && !announced
		if l.errs[i] == nil || dueAnyway {
			l.unannounced = append(l.unannounced, l.changeOf(i))
		}
	}
	for _, u := range l.owners {
		delete(u.state.left, u.Key)
	}
	for i, u := range l.owners { // a counter with shards has several entries
		if l.errs[i] != nil {
			u.state.left[u.Key] = early
		}
	}
}

// changeOf returns the announcement of the i-th offered value. A shard's value is not the count, so its key goes alone.
func (l *lane) changeOf(i int) localcache.Change {
	u := l.owners[i]
	change := localcache.Change{Key: u.Key, Value: l.values[i]}
	sharded := l.layout.Stripes > 0 && store.Sharded(change.Value.Version)
	whole := l.cells[i] == store.CacheKeyOf(u.Key) && !sharded
	if whole || l.without.alone {
		change.Read = u.state.asked
	}
	return change
}

// outdate raises the database's epoch if too many counters of one partition need a cache update. That invalidates all cache
// entries of the database, so none of the lane's counters needs one any more. Readers learn the epoch from the next heartbeat.
func (l *lane) outdate(ctx context.Context) {
	at := slices.IndexFunc(l.leased, func(s *partitionState) bool { return len(s.left) > maxUnpublished && s.next > 0 })
	if at < 0 {
		return
	}
	full := l.leased[at]
	raiseEpoch := l.backs.Databases[l.n].OutdateCache
	if raiseEpoch == nil {
		raiseEpoch = func(ctx context.Context) error { return l.db.Rewind(ctx, l.topic, full.partition, full.next-1) }
	}
	if err := l.transact(ctx, raiseEpoch); err != nil {
		return // it is retried after the next window
	}
	for _, s := range l.leased {
		clear(s.left)
	}
	l.epoch = 0 // the new epoch is unknown until resync reads it
	l.resync(ctx, false)
	if l.backs.Databases[l.n].OutdateCache == nil { // a rewind ends the lease, and the new one came with the stored list
		clear(l.of[full.partition].left)
	}
}

// readEpoch returns the database's current epoch, which changes after lost commits or a rewind.
func (p *applier) readEpoch(ctx context.Context) (epoch likes.Epoch, err error) {
	err = p.breaker.Do(ctx, func(ctx context.Context) error {
		epoch, err = epochOf(ctx, p.db, p.topic, p.layout)
		return err
	})
	return epoch, err
}

func epochOf(ctx context.Context, db Store, topic string, l shard.Layout) (likes.Epoch, error) {
	item := likes.Item{Type: 1, ID: 1}
	var row [1]store.CountRow
	err := db.CountsAt(ctx, topic, []store.Key{{Counter: likes.Likes, Item: item}}, []int{l.Group(item)}, row[:])
	if err == nil && row[0].Version.Epoch == 0 {
		err = errors.New("the database has no epoch")
	}
	return row[0].Version.Epoch, err
}
