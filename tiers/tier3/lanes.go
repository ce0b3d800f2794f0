package tier3

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
)

// lane applies a subset of the partitions to one database, in rounds. Records that arrive during a round form the next one.
// A round has one window, or several at once while windows are slow, so a lease never has to change lanes.
//
// Only the lane's goroutine accesses the state of its partitions, except that other goroutines also use each
// partition's log reader (partitionState.intake).
type lane struct {
	*applier
	ready chan struct{} // signals new records or new leases

	mu      sync.Mutex
	granted []grant // the latest leases, sorted by partition
	fresh   bool    // true until lane.adopt has processed the latest leases

	leased []*partitionState // the state of each leased partition, sorted by partition
	of     []*partitionState // the same states, indexed by partition; an entry may outlive its lease
	from   int               // rotates the partition that each window starts with
	most   int               // maximum events in the next round; lowered after a round fails or is slow
	// windows are those of the last round. They divide the leased partitions.
	windows []*window
	// events is the number in the last successful round.
	events int
	// eventCost is the highest recent time for an event in a round.
	eventCost time.Duration
	// passing allows the next window to be committed even if it has no events. Such a window only advances the offsets
	// past records that belong to other databases.
	passing bool
	epoch   likes.Epoch // the database's newest known epoch
	over    bool        // true if the epoch changed, so that the offsets must be reloaded
	wait    retry.Pause // backoff after a failed window
	due     time.Time   // when to retry the failed window
	lingers time.Time   // the next window may collect records until this time

	leftWait    retry.Pause         // backoff after a failed cache update
	leftDue     time.Time           // when to retry the failed cache update
	beaten      time.Time           // time of the last heartbeats
	unnoted     []likes.UserID      // users whose cached sets lack a note, and must be evicted
	unannounced []localcache.Change // counts that were published since the last announcement
	readers     sync.WaitGroup
	cacheBuffers
}

// partitionState is the state of one log partition that this process has leased.
type partitionState struct {
	partition int
	epoch     int64
	next      int64 // offset of the first uncommitted record
	to        int64 // end offset of the current window
	events    int   // number of this partition's records in the current window
	asked     time.Time
	owned     *owned
	// left holds the counters that are not yet published to the cache, and whether each was announced all the same.
	left map[store.Key]bool
	new  bool // true until lane.publishPending has picked up the previous lease holder's unpublished counters
	// bases holds the main cache entries of the sharded counters, as last published.
	bases map[store.Key]store.CacheValue
	// told is the time sent in the last heartbeat. The cache had all of the partition's commits up to that time.
	told time.Time
	// setRun is sent in heartbeats as [store.Heartbeat.SetRun]. Zero requests a new value, which invalidates all cached user
	// sets.
	setRun int64
	// handover is not nil while the lane tries to continue an earlier SetRun.
	handover *handover

	intake *intake
	stop   context.CancelFunc
	keys   []store.Key // counters that the current window may change, or that still need a cache update
}

// cacheBuffers holds buffers that updates of the cache reuse.
type cacheBuffers struct {
	cells      []store.CacheKey
	values     []store.CacheValue
	errs       []error
	owners     []unpublished
	heartbeats []store.Heartbeat
}

func newLane(p *applier) *lane {
	return &lane{
		applier:  p,
		ready:    make(chan struct{}, 1),
		most:     min(smallWindow, p.cfg.MaxEvents),
		of:       make([]*partitionState, p.parts),
		wait:     newPause(),
		leftWait: newPause(),
	}
}

// grant passes the latest leases to the lane.
func (l *lane) grant(gs []grant) {
	l.mu.Lock()
	l.granted, l.fresh = gs, true
	l.mu.Unlock()
	wake(l.ready)
}

// run applies windows until the context ends, and finishes the current one.
func (l *lane) run(ctx context.Context) {
	defer func() {
		for _, s := range l.leased {
			l.drop(s)
		}
		l.readers.Wait()
	}()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		l.adopt(ctx)
		if l.over {
			l.resync(ctx, false)
		}
		l.recover(ctx)
		l.publishPending(ctx)
		applied := l.round(ctx)
		if applied {
			l.adopt(ctx) // a renewal during a slow round lets the heartbeat outlast the next one
		}
		l.continueRuns(ctx)
		l.heartbeatOf(ctx)
		if applied {
			continue
		}
		if due := l.nextDue(); !due.IsZero() {
			timer.Reset(max(time.Until(due), 0))
		}
		select {
		case <-ctx.Done():
		case <-l.ready:
		case <-timer.C:
		}
	}
}

// nextDue returns the time of the lane's next scheduled work.
func (l *lane) nextDue() time.Time {
	due, window := l.leftDue, later(l.due, l.lingers)
	if !window.IsZero() && (due.IsZero() || window.Before(due)) {
		due = window
	}
	return due
}

// adopt starts reading newly leased partitions, and stops reading partitions whose lease was lost.
func (l *lane) adopt(ctx context.Context) {
	l.mu.Lock()
	granted, fresh := l.granted, l.fresh
	l.fresh = false
	l.mu.Unlock()
	if !fresh {
		return
	}
	l.passing = true

	// Drop the partitions whose lease has ended or has a new epoch.
	kept := l.leased[:0]
	for _, s := range l.leased {
		g, ok := find(granted, s.partition)
		if !ok || g.Epoch != s.epoch {
			l.drop(s)
			continue
		}
		s.asked = later(s.asked, g.asked)
		kept = append(kept, s)
	}
	clear(l.leased[len(kept):])
	l.leased = kept

	for i, s := range l.leased {
		// The database's offset is ahead of the lane's only if a window that seemed to fail did commit. That window's
		// counts must be published before the next heartbeat.
		if g, ok := find(granted, s.partition); ok && g.Next > s.next {
			l.settle(ctx, i, g, false)
		}
	}

	// Take the new partitions.
	for _, g := range granted {
		l.recordEpoch(g.dbEpoch)
		if !slices.ContainsFunc(l.leased, func(s *partitionState) bool { return s.partition == g.Partition }) {
			l.leased = append(l.leased, l.take(ctx, g))
		}
	}
	slices.SortFunc(l.leased, func(a, b *partitionState) int { return a.partition - b.partition })
	for _, s := range l.leased {
		l.of[s.partition] = s
	}
}

// recordEpoch records the database's epoch, and requests a reload of the offsets if the epoch is new. The database may have
// rewound its offsets, and an idle partition has no commit that would reveal this.
func (l *lane) recordEpoch(e likes.Epoch) {
	if l.epoch != 0 && e > l.epoch {
		l.over = true
	}
	l.epoch = max(l.epoch, e)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func find(gs []grant, partition int) (grant, bool) {
	for _, g := range gs {
		if g.Partition == partition {
			return g, true
		}
	}
	return grant{}, false
}

// take starts reading a newly leased partition and returns the partition's state.
func (l *lane) take(ctx context.Context, g grant) *partitionState {
	s := &partitionState{partition: g.Partition, epoch: g.Epoch, next: g.Next, asked: g.asked, owned: g.owned, left: map[store.Key]bool{}, new: true}
	s.doubtRun()
	if !l.without.redo {
		s.leave(g.Unpublished)
	}
	s.intake = newIntake(l.applier, g.owned, g.Partition, g.Next, l.ready)
	ctx, s.stop = context.WithCancel(ctx)
	l.readers.Go(func() { s.intake.read(ctx) })
	l.applier.mu.Lock()
	l.intakes[g.Partition] = s.intake
	l.applier.mu.Unlock()
	return s
}

// drop releases a partition and discards its buffered records. The next holder rereads them.
func (l *lane) drop(s *partitionState) {
	s.stop()
	l.applier.mu.Lock()
	if l.intakes[s.partition] == s.intake {
		delete(l.intakes, s.partition)
	}
	l.applier.mu.Unlock()
}

// recover rewinds the partitions whose log was truncated.
func (l *lane) recover(ctx context.Context) {
	lost := false
	for _, s := range l.leased {
		gone := s.intake.wasLost()
		if gone == nil {
			continue
		}
		lost = true
		to, err := l.resumeOffset(ctx, &s.owned.home, s.partition, s.next, gone.LogBounds)
		if err == nil && to < s.next {
			err = l.breaker.Do(ctx, func(ctx context.Context) error { return l.db.Rewind(ctx, l.topic, s.partition, to) })
		}
		if err != nil {
			l.due = time.Now().Add(l.wait.Next())
			return
		}
	}
	if lost {
		l.resync(ctx, false)
	}
}

// resync reloads the offsets from the database, retrying until it succeeds. It runs after a window was fenced or had an
// unknown outcome, and when the database's epoch changes.
//
// If the database rejected the window because of a lost lease (fenced), resync restarts reading all of the lane's
// partitions. That is cheaper than finding out which partition caused the rejection. Pending cache updates are kept, and
// are made before the next window.
func (l *lane) resync(ctx context.Context, fenced bool) {
	for again := true; again; again = l.over { // repeat if the epoch changed meanwhile, since the offsets may be outdated
		l.over = true
		for l.lease(ctx) != nil {
			if retry.Sleep(ctx, l.wait.Next()) != nil {
				return
			}
		}
		l.over = false
		l.adopt(ctx)
	}
	l.mu.Lock()
	granted := l.granted
	l.mu.Unlock()
	for i, s := range l.leased {
		g, ok := find(granted, s.partition)
		if !ok || g.Epoch != s.epoch {
			continue // the lease has changed; the next call of adopt handles that
		}
		l.settle(ctx, i, g, s.intake.wasLost() != nil || fenced && !s.new)
	}
}

// settle moves the partition l.leased[i] to the offset that the database reported in g. It keeps the partition's buffered
// records if possible, unless the anew argument is true.
func (l *lane) settle(ctx context.Context, i int, g grant, anew bool) {
	s := l.leased[i]
	switch {
	case anew:
	case g.Next == s.next:
		return
	case g.Next == s.to: // the last window was committed
		s.intake.commit(s.to)
		s.next = s.to
		s.doubtRun()
		s.leave(g.Unpublished)
		return
	}
	l.drop(s)
	l.leased[i] = l.take(ctx, g)
	l.of[g.Partition] = l.leased[i]
	l.leased[i].leave(slices.Collect(maps.Keys(s.left))) // keep the counters that still need a cache update
}

// leave marks counters as needing a cache update. It skips a counter whose slot has moved, because the aggregator of the
// new database updates that counter.
func (s *partitionState) leave(keys []store.Key) {
	for _, k := range keys {
		if s.owned.home.Has(k.Item) {
			s.left[k] = false
		}
	}
}
