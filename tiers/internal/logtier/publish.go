package logtier

import (
	"context"
	"errors"
	"slices"
	"time"

	"likectl/pkg/cells"
	"likectl/pkg/killpoint"
	"likectl/pkg/likes"
	"likectl/pkg/shard"
	"likectl/pkg/store"
)

// publish tells the cache what a window has changed. Until it knows, the counters are
// left, here and in the ledger.
func (l *lane) publish(ctx context.Context, done store.Committed) {
	l.cells, l.values = l.cells[:0], l.values[:0]
	for _, c := range done.Changed {
		s := l.of[shard.Partition(c.Item, l.parts)]
		s.left[c.Key] = struct{}{}
		l.cells = append(l.cells, cellOf(c.Key))
		l.values = append(l.values, store.CellValue{Epoch: done.Epoch, Version: s.next, N: c.N})
	}
	l.offer(ctx)
}

// publishLeft tells the cache of counters that were left, by this lane when the cache
// was away or by the holder before, as the database has them now. New shares do so
// before their first window: the holder before may have died between its commit and
// its word.
func (l *lane) publishLeft(ctx context.Context) {
	l.keys = l.keys[:0]
	again, left := !time.Now().Before(l.leftDue), 0
	for _, s := range l.shares {
		left += len(s.left)
		if again || s.new {
			for k := range s.left {
				l.keys = append(l.keys, k)
			}
		}
		s.new = false
	}
	if left == 0 {
		l.leftDue = time.Time{}
	}
	if len(l.keys) == 0 {
		return
	}
	slices.SortFunc(l.keys, store.Key.Compare)
	if !l.ofCache.Up() {
		l.leftDue = time.Now().Add(l.leftWait.next())
		return
	}
	for keys := range slices.Chunk(l.keys, putKeys) {
		l.numbers = l.numbers[:0]
		for _, k := range keys {
			l.numbers = append(l.numbers, shard.Partition(k.Item, l.parts))
		}
		l.rows = slices.Grow(l.rows[:0], len(keys))[:len(keys)]
		err := l.guard.Do(ctx, func(ctx context.Context) error { return l.db.CountsAt(ctx, l.topic, keys, l.numbers, l.rows) })
		if err != nil {
			l.leftDue = time.Now().Add(l.leftWait.next())
			return
		}
		l.cells, l.values = l.cells[:0], l.values[:0]
		for i, k := range keys {
			v := l.rows[i].Version
			l.cells = append(l.cells, cellOf(k))
			l.values = append(l.values, store.CellValue{Epoch: v.Epoch, Version: v.N, N: l.rows[i].N})
		}
		if !l.offer(ctx) {
			return
		}
	}
}

// offer puts the lane's values into its cells without a mark, so that no empty cell takes
// one, and says whether all of them hold nothing older now.
func (l *lane) offer(ctx context.Context) bool {
	ok := true
	for from := 0; from < len(l.cells); from += putKeys {
		to := min(from+putKeys, len(l.cells))
		keys, values := l.cells[from:to], l.values[from:to]
		l.errs = slices.Grow(l.errs[:0], len(keys))[:len(keys)]
		clear(l.errs)
		failed, began := 0, time.Now()
		cells.Ask(ctx, l.ofCache, l.errs, func(ctx context.Context) { l.backs.Cells.Put(ctx, store.MarkID{}, keys, values, l.errs) })
		for i, e := range l.errs {
			k := store.Key{Counter: keys[i].Counter, Item: keys[i].Item}
			if s := l.of[shard.Partition(k.Item, l.parts)]; s != nil && (l.without.unite || e == nil) {
				delete(s.left, k)
			} else {
				failed++
			}
		}
		l.hooks.published(l.n, len(keys), failed, began)
		ok = ok && failed == 0
	}
	if !ok {
		l.leftDue = time.Now().Add(l.leftWait.next())
		l.outdate(ctx)
		return false
	}
	l.leftDue = time.Time{}
	l.leftWait.reset()
	return true
}

// outdate ends the cache's history for this database when a share has too many counters
// left: a rewind by one record raises the epoch, which makes every cell one of an epoch
// that is over. Nobody believes the cache by then, since the share's beats have
// stopped, and the next one carries the new epoch.
func (l *lane) outdate(ctx context.Context) {
	for _, s := range l.shares {
		if len(s.left) <= maxUnpublished || s.next == 0 {
			continue
		}
		err := l.commit(ctx, func(ctx context.Context) error { return l.db.Rewind(ctx, l.topic, s.partition, s.next-1) })
		if err != nil {
			return // tried again after the next window
		}
		l.epoch = 0 // until the ledger says which it is now
		l.resync(ctx, false)
		clear(l.of[s.partition].left)
		return
	}
}

// beat gives signs of life for the shares of which the cache knows everything: of
// everything that was committed before an instant at which this process surely held the
// share. An idle share's instant is that of the last lease; a process that has lost its
// lease, and does not know what its successor commits, gets no newer one. How far the log
// is applied is true whoever holds the share: what it has committed stays so while the
// epoch is the same.
func (l *lane) beat(ctx context.Context) {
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
			l.beats = append(l.beats, store.Beat{Cluster: l.n, Partition: s.partition, At: at, Epoch: l.epoch, Applied: s.intake.applied()})
		}
	}
	if len(l.beats) == 0 || time.Since(l.beaten) < beatEvery || !l.ofCache.Up() {
		return
	}
	killpoint.Here("before beat")
	l.beaten = time.Now()
	err := l.ofCache.Do(ctx, func(ctx context.Context) error { return l.backs.Beats.Beat(ctx, l.beats) })
	l.hooks.beaten(l.n, len(l.beats), err)
	if err != nil {
		return
	}
	for _, b := range l.beats {
		l.of[b.Partition].told = b.At
	}
}

// readEpoch returns the database's epoch as of now: one that has lost commits, or was
// rewound, has another.
func (p *applier) readEpoch(ctx context.Context) (likes.Epoch, error) {
	item := likes.Item{Type: 1, ID: 1}
	var row [1]store.CountRow
	err := p.guard.Do(ctx, func(ctx context.Context) error {
		return p.db.CountsAt(ctx, p.topic, []store.Key{{Counter: likes.Likes, Item: item}}, []int{shard.Partition(item, p.parts)}, row[:])
	})
	if err == nil && row[0].Version.Epoch == 0 {
		err = errors.New("the database has no epoch")
	}
	return row[0].Version.Epoch, err
}
