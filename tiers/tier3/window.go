package tier3

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"likectl/pkg/base/breaker"
	"likectl/pkg/base/killpoint"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// window commits the pending records, publishes the changed counts, and reports
// whether there was any work.
//
// Duplicate and reordered records need no special handling, because the
// database compares clocks and stores the offsets in the same transaction. No
// state here has to survive a crash.
func (l *lane) window(ctx context.Context) bool {
	if time.Now().Before(l.due) {
		return false
	}
	l.due = time.Time{}
	if time.Now().Before(l.lingers) && !slices.ContainsFunc(l.leased, func(s *partitionState) bool { return s.intake.full() }) {
		return false
	}
	l.lingers = time.Time{}

	w, stats := l.gather()
	if len(w.Advances) == 0 {
		return false
	}
	full := stats.Events >= l.most || slices.ContainsFunc(l.leased, func(s *partitionState) bool { return s.events >= maxHeld })

	began := time.Now()
	asked := l.now()
	killpoint.Here("before window")
	var done store.Committed
	err := l.correctUnread(ctx, w.Writes)
	if err == nil {
		err = l.commit(ctx, func(ctx context.Context) (err error) {
			done, err = l.db.CommitWindow(ctx, w)
			return err
		})
	}
	stats.Applied = done.Applied
	l.hooks.window(l.n, stats, began, err)
	if err != nil {
		l.failed(ctx, err, stats.Events)
		return false
	}

	// Move the partitions past the window, and plan the next one.
	l.wait.Reset()
	l.resize(stats.Events, time.Since(began))
	l.passing = false
	l.recordEpoch(done.Epoch)
	for _, a := range w.Advances {
		s := l.of[a.Partition]
		s.next, s.asked = a.To, asked
		s.intake.commit(a.To)
	}
	if !full {
		l.lingers = began.Add(linger(stats.Events))
	}

	killpoint.Here("after window")
	l.publish(ctx, done)
	l.noteInSets(ctx, w.Writes)
	if l.backs.Stored != nil && l.cacheBreaker.Up() {
		l.backs.Stored(ctx, w.Writes)
	}
	return true
}

// linger returns the minimum time from the start of a window with the given number of events to the start of the next.
// Much of a transaction's cost is fixed, so a busy lane saves work by collecting larger windows. There is no delay after
// a single event, or when a partition's buffer is full.
//
// A longer delay would save more, but a listing request with a version token waits only 200 ms for its write to be
// applied.
func linger(events int) time.Duration {
	const perEvent, most = 4 * time.Millisecond, 100 * time.Millisecond
	return min(time.Duration(events-1)*perEvent, most)
}

const (
	// windowTime is how long a window should take. A heartbeat carries the start of a window and must last until the end of the
	// next one, so windows of a second would make instances distrust the caches.
	windowTime = 500 * time.Millisecond
	// smallWindow limits a lane's windows until their cost is known. No slow window lowers the limit further, since the fixed
	// cost of a transaction would then dominate.
	smallWindow = 64
)

// resize sets the limit on the next window from the duration of a committed one. The limit at most doubles. A high cost is
// forgotten slowly, because in a burst, events whose pages were just read alternate with events that wait for the disk.
func (l *lane) resize(events int, took time.Duration) {
	if events == 0 {
		return
	}
	l.eventCost = max(took/time.Duration(events), l.eventCost*7/8)

	l.most = min(2*l.most, l.cfg.MaxEvents)
	if l.eventCost > 0 && !l.without.windowTime {
		l.most = min(l.most, max(int(windowTime/l.eventCost), smallWindow))
	}
}

// commit runs step with its own timeout. It ignores the cancellation of ctx, because an interrupted commit would have
// an unknown outcome and force a resync.
func (l *lane) commit(ctx context.Context, step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitTimeout)
	defer cancel()
	return l.breaker.Do(ctx, step)
}

// gather builds a window from the pending records. For fairness, it starts with a different partition each time. If a
// partition has only records for other databases, its offset is advanced only after a lease renewal.
func (l *lane) gather() (w store.Window, stats WindowStats) {
	l.ops, l.adds, l.unread = l.ops[:0], l.adds[:0], l.unread[:0]
	clear(l.notFirst)
	clear(l.tallied)

	left := l.most
	l.from++
	for i := range l.leased {
		s := l.leased[(l.from+i)%len(l.leased)]
		l.of[s.partition] = s
		s.keys = s.keys[:0]
		s.events, s.to = s.intake.peek(&l.windowBuffers, left)
		left -= s.events
		stats.Events += s.events
	}

	// Fold the records into writes, and list the counters that they may change.
	w = store.Window{Topic: l.topic, TTL: l.cfg.LeaseTTL, Writes: l.folder.Replay(l.ops), Adds: l.tally.Fold(l.adds, l.backs.Clock.Time())}
	for i := range w.Writes {
		w.Writes[i].First = !l.notFirst[w.Writes[i].Edge]
		l.touches(store.KeyOf(w.Writes[i].Edge), l.layout.Partition(w.Writes[i].Edge))
	}
	for i := range w.Adds {
		l.touches(w.Adds[i].Key, l.tallied[w.Adds[i].Key])
	}

	// Advance the offsets. Each partition also stores the counters that earlier windows left unpublished.
	l.advances = l.advances[:0]
	for _, s := range l.leased {
		if s.events == 0 && (s.to == s.next || !l.passing) {
			continue
		}
		for k := range s.left {
			if !l.without.unite {
				s.keys = append(s.keys, k)
			}
		}
		l.advances = append(l.advances, store.Advance{Partition: s.partition, Epoch: s.epoch, From: s.next, To: s.to, Unpublished: s.keys})
	}
	w.Advances = l.advances

	stats.Writes = len(w.Writes)
	stats.Adds = len(w.Adds)
	stats.Partitions = len(w.Advances)
	return w, stats
}

// touches adds k to the partition's list of counters that the current window may change. Calls must be in key order.
func (l *lane) touches(k store.Key, partition int) {
	s := l.of[partition]
	if len(s.keys) > 0 && s.keys[len(s.keys)-1] == k {
		return
	}
	if _, ok := s.left[k]; !ok || l.without.unite {
		s.keys = append(s.keys, k)
	}
}

// failed handles a failed window of the given size.
func (l *lane) failed(ctx context.Context, err error, events int) {
	if events > 1 && !breaker.Refused(err) && (errors.Is(err, likes.ErrUnavailable) || errors.Is(err, likes.ErrUncertain)) {
		l.most = events / 2 // the window may have been too large for the statement timeout
	}
	switch {
	case errors.Is(err, likes.ErrInvalid) && events > 0:
		l.refused(ctx, err, events)
	case errors.Is(err, likes.ErrInvalid), errors.Is(err, likes.ErrUnavailable), errors.Is(err, likes.ErrOverloaded):
		l.due = time.Now().Add(l.wait.Next()) // no part of the window was applied
	case errors.Is(err, likes.ErrFenced):
		l.resync(ctx, true)
	default:
		l.resync(ctx, false)
		l.due = time.Now().Add(l.wait.Next())
	}
}

// refused handles a window that the database rejected as invalid. Each call halves the window's size until only the bad
// record remains, and that record is dead-lettered. The lane then pauses, for longer each time. Otherwise a database that
// rejects everything would quickly send the whole log to the dead-letter topic.
func (l *lane) refused(ctx context.Context, reason error, events int) {
	if events > 1 {
		l.most = events / 2
		l.due = time.Now() // retry at once
		return
	}
	for _, s := range l.leased {
		e, ok := s.intake.first()
		if s.events == 0 || !ok {
			continue
		}
		r, err := l.original(ctx, s.partition, e)
		if err == nil {
			err = l.sendToDeadLetters(ctx, s.partition, r, reason)
		}
		if err == nil {
			s.intake.remove(e.offset)
			_ = retry.Sleep(ctx, l.wait.Next())
		}
	}
}

// original rereads an event's raw record for the dead-letter topic, because parsing drops the record's id and any unknown
// fields. It retries until the read succeeds. If the record has expired, original encodes the event again.
func (l *lane) original(ctx context.Context, partition int, e held) (store.Record, error) {
	for wait := newPause(); ; {
		r, err := l.reread(ctx, partition, e.offset)
		if gone := (*store.OutOfLogError)(nil); errors.As(err, &gone) {
			return store.Record{Offset: e.offset, Time: time.UnixMilli(e.at), Key: appendKey(nil, e.Edge.Item), Value: appendEvent(nil, e.Mutation)}, nil
		}
		if err == nil {
			return r, nil
		}
		l.hooks.readFailed(l.n, partition, err)
		if err := retry.Sleep(ctx, wait.Next()); err != nil {
			return r, err
		}
	}
}

// reread reads one record.
func (l *lane) reread(ctx context.Context, partition int, offset int64) (store.Record, error) {
	reader, err := l.backs.Log.Read(ctx, partition, offset)
	if err != nil {
		return store.Record{}, err
	}
	defer func() { _ = reader.Close() }() // closing a reader cannot lose data
	rs, _, err := reader.Next(ctx)
	switch {
	case err != nil:
		return store.Record{}, err
	case len(rs) == 0 || rs[0].Offset != offset:
		return store.Record{}, likes.Errorf(likes.ErrUnavailable, "the log did not give the record at offset %d of partition %d, which it has given before", offset, partition)
	}
	r := rs[0] // the reader owns the key and value, so copy them
	r.Key, r.Value = bytes.Clone(r.Key), bytes.Clone(r.Value)
	return r, nil
}
