package tier3

import (
	"bytes"
	"context"
	"errors"
	"time"

	"likectl/pkg/base/breaker"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// unapplied reports whether a window's error proves that nothing was applied, and that its leases still hold.
func unapplied(err error) bool {
	return errors.Is(err, likes.ErrInvalid) || errors.Is(err, likes.ErrUnavailable) || errors.Is(err, likes.ErrOverloaded)
}

// gravest returns the failed window that decides what the lane does next, or nil. Reloading the offsets covers all
// windows, and the next round repeats those that were not applied.
func gravest(windows []*window) (failed *window) {
	for _, w := range windows {
		if w.err != nil && (failed == nil || unapplied(failed.err) && !unapplied(w.err)) {
			failed = w
		}
	}
	return failed
}

// failed handles a failed window.
func (l *lane) failed(ctx context.Context, w *window) {
	err, events := w.err, w.stats.Events
	if events > 1 && !breaker.Refused(err) && (errors.Is(err, likes.ErrUnavailable) || errors.Is(err, likes.ErrUncertain)) {
		l.most = events / 2 // the window may have been too large for the statement timeout
	}
	switch {
	case errors.Is(err, likes.ErrInvalid) && events > 0:
		l.refused(ctx, w)
	case unapplied(err):
		l.due = time.Now().Add(l.wait.Next())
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
func (l *lane) refused(ctx context.Context, w *window) {
	if events := w.stats.Events; events > 1 {
		l.most = events / 2
		l.due = time.Now() // retry at once
		return
	}
	for _, s := range w.partitions {
		e, ok := s.intake.first()
		if s.events == 0 || !ok {
			continue
		}
		r, err := l.original(ctx, s.partition, e)
		if err == nil {
			err = l.sendToDeadLetters(ctx, s.partition, r, w.err)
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
