package logtier

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"likectl/pkg/cells"
	"likectl/pkg/killpoint"
	"likectl/pkg/likes"
	"likectl/pkg/near"
	"likectl/pkg/shard"
	"likectl/pkg/store"
)

// unpublished is a counter that may be stale in the cache, with the partition that must publish it.
type unpublished struct {
	store.Key
	share *share
}

// publish writes a window's changed counts to the cache. Until that succeeds, the counters stay marked as unpublished,
// both in memory and in the database.
func (l *lane) publish(ctx context.Context, done store.Committed) {
	l.cells, l.values, l.owners = l.cells[:0], l.values[:0], l.owners[:0]
	for _, c := range done.Changed {
		k, stripe := c.Whole()
		s := l.of[l.layout.At(k.Item, c.Stripe)]
		if k.Counter.IsTally() {
			s = l.of[l.tallied[k]]
		}
		s.left[k] = struct{}{}
		if l.layout.Stripes == 0 {
			c.Version = s.next
		}
		v := store.CellValue{Epoch: done.Epoch, Version: c.Version, N: c.N}
		if base := baseOf(v, l.layout.Stripes); stripe >= 0 && s.isNewBase(k, base) {
			l.add(unpublished{k, s}, k, base)
		}
		l.add(unpublished{k, s}, c.Key, v)
	}
	l.offer(ctx)
}

// add queues a cache entry for publishing. Entries for the same counter and partition must be added consecutively.
func (l *lane) add(of unpublished, k store.Key, v store.CellValue) {
	l.cells, l.values, l.owners = append(l.cells, store.CellOf(k)), append(l.values, v), append(l.owners, of)
}

// publishPending writes the current values of counters whose cache update is still pending. An update stays pending if
// the cache was down, or if the previous lease holder crashed after a commit. For a newly leased partition,
// publishPending runs before the first window.
func (l *lane) publishPending(ctx context.Context) {
	var todo []unpublished
	again, left := !time.Now().Before(l.leftDue), 0
	for _, s := range l.shares {
		left += len(s.left)
		if again || s.new {
			for k := range s.left {
				todo = append(todo, unpublished{k, s})
			}
		}
		s.new = false
	}
	if left == 0 {
		l.leftDue = time.Time{}
	}
	if l.cacheGuard.Up() { // the backlog of an outage is long
		slices.SortFunc(todo, func(a, b unpublished) int { return cmp.Or(a.Compare(b.Key), a.share.partition-b.share.partition) })
	}
	for some := range slices.Chunk(todo, putKeys) {
		if !l.cacheGuard.Up() || l.readPending(ctx, some) != nil {
			l.leftDue = time.Now().Add(l.leftWait.next())
			return
		}
		if !l.offer(ctx) {
			return
		}
	}
}

// readPending queries the database for the counters that still need a cache update, and queues their cache entries. If a
// counter is split into shards, it also queues the shard that the partition writes to. All values come from one snapshot.
func (l *lane) readPending(ctx context.Context, left []unpublished) error {
	var keys []store.Key
	var parts []int
	for _, u := range left {
		keys, parts = append(keys, u.Key), append(parts, u.share.partition)
	}
	if l.layout.Stripes > 0 {
		for _, u := range left {
			keys, parts = append(keys, u.Shard(l.layout.StripeOf(u.share.partition))), append(parts, u.share.partition)
		}
	}
	rows := make([]store.CountRow, len(keys))
	if err := l.guard.Do(ctx, func(ctx context.Context) error { return l.db.CountsAt(ctx, l.topic, keys, parts, rows) }); err != nil {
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
		_, failed := cells.Ask(ctx, l.cacheGuard, errs, func(ctx context.Context) {
			l.backs.Cells.Put(ctx, store.MarkID{}, l.cells[from:to], l.values[from:to], errs)
		})
		if l.without.unite {
			failed = 0
		}
		l.hooks.published(l.n, len(errs), failed, began)
		ok = ok && failed == 0
	}
	for i, u := range l.owners {
		if delete(u.share.left, u.Key); l.errs[i] == nil {
			change := near.Change{Key: u.Key, Value: l.values[i]}
			if l.cells[i] == store.CellOf(u.Key) && (l.layout.Stripes == 0 || !store.Sharded(change.Value.Version)) || l.without.alone { // a shard is not the count
				change.Read = u.share.asked
			}
			l.unannounced = append(l.unannounced, change)
		}
	}
	if ok {
		l.leftDue = time.Time{}
		l.leftWait.reset()
		return true
	}
	for i, u := range l.owners {
		if l.errs[i] != nil {
			u.share.left[u.Key] = struct{}{}
		}
	}
	l.leftDue = time.Now().Add(l.leftWait.next())
	l.outdate(ctx)
	return false
}

// outdate invalidates all cache entries of the database if too many counters of one partition need a cache update. It
// does so by rewinding that partition by one record, since a rewind raises the database's epoch.
//
// Readers learn the new epoch from the next heartbeat. Until then they bypass the cache, because a partition with pending
// cache updates sends no heartbeats.
func (l *lane) outdate(ctx context.Context) {
	for _, s := range l.shares {
		if len(s.left) <= maxUnpublished || s.next == 0 {
			continue
		}
		err := l.commit(ctx, func(ctx context.Context) error { return l.db.Rewind(ctx, l.topic, s.partition, s.next-1) })
		if err != nil {
			return // the rewind is retried after the next window
		}
		l.epoch = 0 // the new epoch is unknown until resync reads it
		l.resync(ctx, false)
		clear(l.of[s.partition].left)
		return
	}
}

// beat sends a heartbeat for each partition that has no pending cache updates. A heartbeat tells readers that the cache
// has all of the partition's commits up to a given time.
//
// This process must have held the lease at that time, because it knows nothing about the commits of a later lease holder.
// So beat uses the start of the last successful commit or lease renewal. Beat.Applied needs no such limit, because
// applied records stay applied within an epoch.
func (l *lane) beat(ctx context.Context) {
	if time.Since(l.beaten) < beatEvery || !l.cacheGuard.Up() {
		return
	}
	l.announce(ctx)
	l.beats = l.beats[:0]
	for _, s := range l.shares {
		if len(s.left) > 0 || l.epoch == 0 || l.over {
			continue
		}
		at := s.asked
		if l.without.lease {
			at = l.now()
		}
		if at.After(s.told) {
			b := store.Beat{Cluster: l.n, Partition: s.partition, At: at, Epoch: l.epoch, SetRun: l.setRunOf(s)}
			if l.edgesStored(s) {
				b.Applied = s.intake.applied()
			}
			l.beats = append(l.beats, b)
		}
	}
	if len(l.beats) == 0 {
		return
	}
	killpoint.Here("before beat")
	l.beaten = time.Now()
	err := l.cacheGuard.Do(ctx, func(ctx context.Context) error { return l.backs.Beats.Beat(ctx, l.beats) })
	l.hooks.beaten(l.n, len(l.beats), err)
	if err != nil {
		return
	}
	for _, b := range l.beats {
		l.of[b.Partition].told = b.At
	}
	l.dropSets(ctx, nil) // the cache is up, so retry failed evictions; an idle lane has no window that would do so
}

// readEpoch returns the database's current epoch, which changes after lost commits or a rewind.
func (p *applier) readEpoch(ctx context.Context) (epoch likes.Epoch, err error) {
	err = p.guard.Do(ctx, func(ctx context.Context) error {
		epoch, err = epochOf(ctx, p.db, p.topic, p.layout)
		return err
	})
	return epoch, err
}

func epochOf(ctx context.Context, db Database, topic string, l shard.Layout) (likes.Epoch, error) {
	item := likes.Item{Type: 1, ID: 1}
	var row [1]store.CountRow
	err := db.CountsAt(ctx, topic, []store.Key{{Counter: likes.Likes, Item: item}}, []int{l.Group(item)}, row[:])
	if err == nil && row[0].Version.Epoch == 0 {
		err = errors.New("the database has no epoch")
	}
	return row[0].Version.Epoch, err
}
