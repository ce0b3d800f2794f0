package tier2

import (
	"context"
	"errors"
	"slices"
	"time"

	"likectl/pkg/fold"
	"likectl/pkg/likes"
	"likectl/pkg/spool"
	"likectl/pkg/store"
	"likectl/pkg/writepath"
)

// While the primary is away, writes are kept in the spool, as replays: their clocks
// are fixed when they are acknowledged, and the order of clocks has to be the order
// of acknowledgements, also among operations that other instances send to the
// primary before, after and meanwhile. With e the greatest error of this instance's
// clock and E that of every instance that the primary listens to (clockError):
//
//	issued by the primary   clock = estimate + e, between the time t and t + 2E
//	spooled                 clock = estimate + e + 2E, acknowledged once estimate − e > clock
//
// So a spooled operation is later than every one that was acknowledged before it
// began: those are at most 2E ahead of the time; and what is issued after it was
// acknowledged is later: by then the time has passed its clock. An instance that does
// not know its error, or whose wait would be too long, does not spool.
//
// Only the acknowledgement waits, not the lane. What this instance is asked for the same edge
// meanwhile comes after the operation all the same: see overSpool and [doubts].
//
// An edge's stored clock may be ahead of all that (imports, tokens of other regions):
// the operation steps over what the cache, the near cache, the spool and the client's
// token know of it.

// spoolable says whether an error means that the primary is away.
func spoolable(err error) bool {
	return errors.Is(err, likes.ErrUnavailable) || errors.Is(err, likes.ErrUncertain)
}

// raise makes the clocks of issued writes upper bounds of the time. It reads the
// reference if the error is not known to be small enough.
func (s *Service) raise(ctx context.Context, writes []store.Write) error {
	if err := behind(ctx, s.overSpool(writes)); err != nil {
		return err
	}
	e, ok := s.clock.Bound()
	if !ok || e > s.timing.clockError {
		err := s.ofPrimary.Do(ctx, func(ctx context.Context) error { return s.clock.Measure(ctx, s.primary.Now) })
		if err != nil {
			return likes.Errorf(likes.ErrUnavailable, "the clock is not known well enough to order operations: %w", err)
		}
		if e, _ = s.clock.Bound(); e > s.timing.clockError {
			return likes.Errorf(likes.ErrUnavailable, "the clock's error is %v, more than %v, so operations cannot be ordered; the primary responds too slowly",
				e, s.timing.clockError)
		}
	}
	upper := likes.ClockAt(s.clock.Time().Add(e), s.clock.Instance())
	for i := range writes {
		writes[i].Clock = max(writes[i].Clock, upper)
		upper = upper.Next() // the primary tells the writes of a batch apart by their clocks
	}
	return nil
}

// overSpool makes writes later than what the spool has of their edges, whose replay would win
// otherwise, and returns how long it is until the time has passed that: its sender has not
// waited for the answer, and has changed their mind.
func (s *Service) overSpool(writes []store.Write) (wait time.Duration) {
	if s.spool.Len() == 0 {
		return 0
	}
	for i := range writes {
		if m, ok := s.spool.Latest(writes[i].Edge); ok {
			writes[i].Clock, wait = max(writes[i].Clock, m.Fixed.Next()), max(wait, s.ahead(m.Fixed))
		}
	}
	return wait
}

// ahead returns how long it is until the time has surely passed a clock; 0 for one that is too
// far ahead to wait for: an imported one, or that of a primary with a faster clock.
func (s *Service) ahead(c likes.Clock) time.Duration {
	if wait, _ := s.clock.Until(c); wait <= s.timing.spoolWait {
		return wait
	}
	return 0
}

// spoolAfter spools what the primary did not take, if the error says that it is
// away.
func (s *Service) spoolAfter(ctx context.Context, err error, writes []store.Write, out []store.Written, until time.Time) error {
	if s.spool == nil || !spoolable(err) {
		return err
	}
	if errors.Is(err, likes.ErrUncertain) {
		s.doubts.add(writes, until)
	} else {
		until = time.Time{} // surely nothing is under way
	}
	if e := s.spoolWrites(ctx, writes, out, until); e != nil {
		if errors.Is(err, likes.ErrUncertain) {
			return err // it may have been applied, whatever became of the spool
		}
		return e
	}
	if errors.Is(err, likes.ErrUncertain) {
		for i := range out {
			if out[i].Err != nil {
				out[i].Err = err // that one too
			}
		}
	}
	return nil
}

// spoolWrites keeps issued writes in the spool and answers them as accepted. A
// statement that the primary was sent and did not answer may still begin until an
// instant: it is an issued write, so after that it would win over what came later.
func (s *Service) spoolWrites(ctx context.Context, writes []store.Write, out []store.Written, until time.Time) (err error) {
	kept := len(writes)
	defer func() { s.spooled(kept, err) }()
	e, ok := s.clock.Bound()
	if !ok || 2*e+s.timing.spoolMargin > s.timing.spoolWait {
		return likes.Errorf(likes.ErrUnavailable,
			"the database is down, and operations cannot be spooled: the error of this instance's clock is not known or too large (%v)", e)
	}
	ms, at := make([]likes.Mutation, 0, len(writes)), make([]int, 0, len(writes))
	fixed := likes.ClockAt(s.clock.Time().Add(e+s.timing.spoolMargin), s.clock.Instance())
	known := s.newestClocks(ctx, writes)
	for i, w := range writes {
		op := likes.Clear
		if w.Liked {
			op = likes.Set
		}
		m := likes.Mutation{Op: op, Edge: w.Edge, Fixed: max(fixed, w.Clock, known[i].Next()), LikedAt: w.LikedAt}
		if m.Fixed > likes.MaxClock {
			out[i] = store.Written{Err: likes.Errorf(likes.ErrUnavailable,
				"the database is down, and an operation on %v cannot be spooled: its clock is at the end of time", w.Edge.Item)}
			continue
		}
		ms, at = append(ms, m), append(at, i)
	}
	if kept = len(ms); kept == 0 {
		return nil
	}
	if err := s.spool.Append(ctx, ms); err != nil {
		return err
	}
	hold, _ := s.clock.Until(fixed) // the error is known, see above
	hold = max(hold, time.Until(until))
	for n, i := range at {
		out[i] = store.Written{Accepted: true, Clock: ms[n].Fixed, Hold: max(hold, s.ahead(ms[n].Fixed))}
	}
	return nil
}

// newestClocks returns the newest clock of each edge that can be had without the
// primary; 0 if there is none.
func (s *Service) newestClocks(ctx context.Context, writes []store.Write) []likes.Clock {
	known, keys := make([]likes.Clock, len(writes)), make([]store.CellKey, len(writes))
	for i := range writes {
		keys[i] = writes[i].Edge
	}
	cached := s.cache.Get(ctx, keys)
	for i, k := range keys {
		if v := cached[i]; v.Err == nil && v.Present {
			known[i] = clockOf(v.CellValue)
		}
		if v, _, ok := s.edges.Last(k); ok {
			known[i] = max(known[i], clockOf(v.CellValue))
		}
		if m, ok := s.spool.Latest(k); ok {
			known[i] = max(known[i], m.Fixed)
		}
	}
	return known
}

// spoolAdds keeps events in the spool: they have no order, only names.
func (s *Service) spoolAdds(ctx context.Context, adds []store.Add, out []store.Added) (err error) {
	defer func() { s.spooled(len(adds), err) }()
	ms := make([]likes.Mutation, len(adds))
	for i, a := range adds {
		ms[i] = likes.Mutation{Op: likes.Add, Edge: store.CellOf(a.Key), Event: a.Event}
	}
	if err := s.spool.Append(ctx, ms); err != nil {
		return err
	}
	for i := range out {
		out[i] = store.Added{Accepted: true}
	}
	return nil
}

func (s *Service) spooled(n int, err error) {
	if s.hooks.Spooled != nil {
		s.hooks.Spooled(n, err)
	}
}

// replaySpool replays the spool, oldest first, whenever the primary is there, until the
// context ends. What is issued meanwhile goes to the primary at once: its clocks are
// later than those of its edges in the spool.
func (s *Service) replaySpool(ctx context.Context) {
	if s.spool != nil {
		spool.Replay(ctx, s.spool, s.timing.recoverEvery, s.ofPrimary.Up, s.replay, s.hooks.Replayed)
	}
}

// replay applies what was spooled to the primary, or fails: nothing goes back into
// the spool that it comes from.
func (s *Service) replay(ctx context.Context, ms []likes.Mutation) []likes.Result {
	out := make([]likes.Result, len(ms))
	var events, ops []likes.Mutation
	var eventAt, opAt []int
	var wait time.Duration
	for i, m := range ms {
		if m.Op == likes.Add {
			events, eventAt = append(events, m), append(eventAt, i)
		} else {
			ops, opAt, wait = append(ops, m), append(opAt, i), max(wait, s.ahead(m.Fixed))
		}
	}
	// What is issued over a stored clock inherits it and does not wait, so none is stored
	// before its time.
	if err := behind(ctx, wait); err != nil {
		return slices.Repeat([]likes.Result{{Err: err}}, len(ms))
	}
	if len(ops) > 0 {
		for n, r := range s.path.Apply(ctx, ops) {
			out[opAt[n]] = r
		}
	}
	if len(events) > 0 {
		var f fold.Tally
		adds := f.Fold(events, s.clock.Time())
		added, results := f.Added(), make([]likes.Result, len(events))
		err := writepath.AddApart(adds, added, func(adds []store.Add, added []store.Added) error { return s.add(ctx, adds, added) })
		if err == nil {
			f.Results(events, added, s.clock.Time(), results)
		}
		for n, r := range results {
			if out[eventAt[n]] = r; err != nil {
				out[eventAt[n]] = likes.Result{Err: err}
			}
		}
	}
	return out
}
