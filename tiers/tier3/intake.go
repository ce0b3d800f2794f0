package tier3

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sharding/shard"
)

// held is a decoded log record that is waiting to be applied.
type held struct {
	likes.Mutation
	offset int64
	at     int64 // when the record was appended, in milliseconds since 1970
	// mirrored means that the record was copied from another region's log. Its append time then says nothing about how
	// far this region's own records have been applied.
	mirrored bool
	first    bool // see [logrecord.Record.First]
	repeats  bool // see [logrecord.Record.MayRepeat]
}

// intake reads one partition and buffers its uncommitted records for a lane. It
// skips records for other databases without decoding them.
type intake struct {
	p         *applier
	owned     *owned
	partition int
	ready     chan struct{} // wakes the lane when records arrive
	room      chan struct{} // wakes the reader when the buffer has room

	mu     sync.Mutex
	events []held
	next   int64 // offset of the first uncommitted record
	upTo   int64 // offset of the first unread record
	end    int64 // the log's last known end offset
	lost   *store.OutOfLogError
	// advanced is when the reader last read a record, or was known to have none to read.
	advanced time.Time

	// seen is the newest append time of any record read so far.
	//
	// asked is when the log's end offset was last polled, and askedEnd is that offset. Every record that was acknowledged
	// before the poll is below askedEnd.
	//
	// told is the latest result of [intake.applied].
	seen, asked, told time.Time
	askedEnd          int64
}

func newIntake(p *applier, of *owned, partition int, next int64, ready chan struct{}) *intake {
	return &intake{p: p, owned: of, partition: partition, ready: ready, room: make(chan struct{}, 1), next: next, upTo: next, end: next, advanced: time.Now()}
}

// read consumes the partition until the context ends or the log is truncated.
func (in *intake) read(ctx context.Context) {
	wait := newPause()
	if in.replaced(ctx) {
		return
	}
	for ctx.Err() == nil {
		r, err := in.p.backs.Log.Read(ctx, in.partition, in.at())
		if err == nil {
			err = in.follow(ctx, r, &wait)
			_ = r.Close() // closing a reader cannot lose data
		}
		if gone := (*store.OutOfLogError)(nil); errors.As(err, &gone) {
			in.p.hooks.outOfLog(in.p.n, gone)
			if gone.From > gone.End {
				in.lose(gone)
				return
			}
			in.skip(gone.First)
			continue
		}
		if err != nil && ctx.Err() == nil {
			in.p.hooks.readFailed(in.p.n, in.partition, err)
			_ = retry.Sleep(ctx, wait.Next())
		}
	}
}

// follow buffers records from r until the offset is out of range or the context
// ends.
func (in *intake) follow(ctx context.Context, r store.LogReader, wait *retry.Pause) error {
	for {
		rs, end, err := r.Next(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if gone := (*store.OutOfLogError)(nil); errors.As(err, &gone) {
			return err
		}
		if err != nil {
			in.p.hooks.readFailed(in.p.n, in.partition, err)
			if err := retry.Sleep(ctx, wait.Next()); err != nil {
				return err
			}
			continue
		}
		wait.Reset()
		in.looked(end)

		for some := range slices.Chunk(rs, chunk) {
			if err := in.take(ctx, some); err != nil {
				return err
			}
			in.updateSeen(some)
		}
		if positioned, ok := r.(store.PositionedReader); ok && positioned.Position() > in.at() {
			in.skip(positioned.Position()) // past transaction markers
		}
	}
}

// take decodes records and gives them to the lane. It blocks while the buffer is full.
func (in *intake) take(ctx context.Context, rs []store.Record) error {
	var buf [chunk]held
	events := buf[:0]
	for i := range rs {
		r := &rs[i]
		e, mine, reason := in.p.decode(&in.owned.home, in.partition, r)
		if reason != nil {
			if err := in.push(ctx, events, r.Offset); err != nil {
				return err
			}
			events = buf[:0]
			// Dead-letter the record before skipping it, so that a crash cannot lose it.
			if err := in.p.sendToDeadLetters(ctx, in.partition, *r, reason); err != nil {
				return err
			}
		}
		if mine && !in.p.forgotten(e.Mutation, r) {
			events = append(events, held{e.Mutation, r.Offset, r.Time.UnixMilli(), mirrored(r), e.First, e.MayRepeat})
		}
	}
	return in.push(ctx, events, rs[len(rs)-1].Offset+1)
}

// decode parses a record and reports whether it belongs to the given slots. For a record of another slot, it parses only
// the key. An error means that the record is invalid, so a retry cannot help.
func (p *applier) decode(of *shard.Set, partition int, r *store.Record) (e logrecord.Record, mine bool, reason error) {
	item, err := parseKey(r.Key)
	if err == nil && !of.Has(item) {
		return e, false, nil
	}
	if err == nil {
		e, err = logrecord.RecordIn(p.layout, item, r.Value, partition)
	}
	return e, err == nil, err
}

// sendToDeadLetters dead-letters a record, retrying until it succeeds. The partition waits meanwhile.
func (p *applier) sendToDeadLetters(ctx context.Context, partition int, r store.Record, reason error) error {
	// The log reader reuses these buffers, but an abandoned append may still need them.
	r.Key, r.Value = bytes.Clone(r.Key), bytes.Clone(r.Value)
	for wait := newPause(); ; {
		err := appendDeadLetter(ctx, p.dead, p.topic, partition, r, reason)
		p.hooks.deadLetter(p.n, partition, r.Offset, reason, err)
		if err == nil {
			return nil
		}
		if err := retry.Sleep(ctx, wait.Next()); err != nil {
			return err
		}
	}
}

func mirrored(r *store.Record) bool {
	_, ok := r.Headers[store.Mirrored]
	return ok
}

// forgotten reports whether a record is a view or share from another region that is too old to be checked for duplicates.
// Such records are skipped. A region receives them when it joins the service, and its initial copy of the data already
// includes them. The same holds for a restored store that reads its old log.
func (p *applier) forgotten(m likes.Mutation, r *store.Record) bool {
	if m.Op != likes.Add {
		return false
	}
	forgotten := mirrored(r) && time.Since(r.Time) > p.cfg.Remembered
	return forgotten || r.Time.Before(p.cfg.CountedBefore)
}

// updateSeen sets in.seen to the newest append time in rs. It uses at most the current time, because the producer's clock
// may be ahead.
func (in *intake) updateSeen(rs []store.Record) {
	newest, now := time.Time{}, in.p.now()
	for i := range rs {
		if !mirrored(&rs[i]) {
			newest = later(newest, rs[i].Time)
		}
	}
	if newest.After(now) { // also true if now is zero because the clock is not synchronized
		newest = now
	}
	in.mu.Lock()
	in.seen = later(in.seen, newest)
	in.mu.Unlock()
}

// applied returns a time such that this database has committed every record of the partition that was acknowledged before
// that time. It returns zero if no such time is known.
//
// A record gets its timestamp before it is appended, so every record acknowledged before that timestamp comes earlier in
// the log. applied can therefore return the timestamp of the first uncommitted record. If all records read so far are
// committed, it uses the newest of their timestamps. If all records below the last polled end offset are committed, the
// result is at least the time of that poll.
func (in *intake) applied() time.Time {
	in.mu.Lock()
	defer in.mu.Unlock()
	first, at := in.upTo, in.seen
	if len(in.events) > 0 {
		first, at = in.events[0].offset, time.UnixMilli(in.events[0].at)
		if at.After(in.seen) { // the producer's clock is ahead
			at = in.seen
		}
		if in.events[0].mirrored {
			at = time.Time{}
		}
	}
	if first >= in.askedEnd {
		at = later(at, in.asked)
	}
	if in.p.without.applied {
		at = in.p.now()
	}
	if at.After(likes.ClockEpoch()) { // another program's record may have any timestamp
		in.told = later(in.told, at)
	}
	return in.told
}

// push buffers events for the lane, blocking while the buffer is full. It then marks all records below upTo as read.
func (in *intake) push(ctx context.Context, events []held, upTo int64) error {
	for {
		in.mu.Lock()
		n := min(len(events), maxHeld-len(in.events))
		in.events = append(in.events, events[:n]...)
		if events = events[n:]; len(events) > 0 {
			in.upTo = events[0].offset
		} else {
			in.upTo = upTo
		}
		in.advanced = time.Now()
		in.mu.Unlock()
		if n > 0 {
			wake(in.ready)
		}
		if len(events) == 0 {
			return ctx.Err()
		}
		select {
		case <-in.room:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// peek copies a limited number of pending events to w, for the next window. It returns the number of events copied and the
// offset at which the window ends.
func (in *intake) peek(w *window, most int) (n int, to int64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	n, to = len(in.events), in.upTo
	if n > most {
		n, to = most, in.events[most].offset
	}
	for i := range in.events[:n] {
		e := &in.events[i]
		if e.Op == likes.Add {
			w.adds, w.tallied[store.KeyOf(e.Edge)] = append(w.adds, e.Mutation), in.partition
			continue
		}
		if e.repeats && !e.mirrored {
			w.unread = append(w.unread, len(w.ops))
		}
		if w.ops = append(w.ops, e.Mutation); !e.first {
			w.notFirst[e.Edge] = true
		}
	}
	return n, to
}

// full reports whether the buffer is full, so that the reader must wait for a window to commit.
func (in *intake) full() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return len(in.events) >= maxHeld
}

// first returns the oldest buffered event.
func (in *intake) first() (held, bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.events) == 0 {
		return held{}, false
	}
	return in.events[0], true
}

// commit removes the records below the given offset from the buffer. They must be committed or dead-lettered.
func (in *intake) commit(to int64) {
	in.mu.Lock()
	n := 0
	for n < len(in.events) && in.events[n].offset < to {
		n++
	}
	in.events = in.events[:copy(in.events, in.events[n:])]
	in.next = max(in.next, to)
	in.mu.Unlock()
	wake(in.room)
}

// remove drops a dead-lettered event, so that windows skip it.
func (in *intake) remove(offset int64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.events) > 0 && in.events[0].offset == offset {
		in.events = in.events[:copy(in.events, in.events[1:])]
	}
}

func (in *intake) at() int64 {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.upTo
}

func (in *intake) looked(end int64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.end = end
}

// ended records the log's end offset, read after the given time.
func (in *intake) ended(at time.Time, end int64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.asked, in.askedEnd = at, end
	if !in.unread() {
		in.advanced = time.Now()
	}
}

// skip advances past offsets that have no record, or whose records expired before they were read.
func (in *intake) skip(first int64) {
	in.mu.Lock()
	in.upTo = max(in.upTo, first)
	in.mu.Unlock()
	wake(in.ready)
}

func (in *intake) lose(what *store.OutOfLogError) {
	in.mu.Lock()
	in.lost = what
	in.mu.Unlock()
	wake(in.ready)
}

func (in *intake) wasLost() *store.OutOfLogError {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.lost
}

// unread reports whether the log is known to have records that must still be read. The caller holds in.mu.
func (in *intake) unread() bool { return in.upTo < max(in.end, in.askedEnd) || in.lost != nil }

// behind returns the number of unapplied records and the age of the oldest. If that record has not been read, its age
// is the time for which the reader has stood still.
func (in *intake) behind() (records int64, age time.Duration) {
	now := in.p.backs.Clock.Time()
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.events) > 0 {
		age = now.Sub(time.UnixMilli(in.events[0].at))
	} else if in.unread() {
		age = time.Since(in.advanced)
	}
	return max(in.end, in.askedEnd, in.next) - in.next, age
}
