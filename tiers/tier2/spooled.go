package tier2

import (
	"context"
	"errors"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
	"likectl/pkg/serving/writepath"
	"likectl/pkg/store"
	"likectl/pkg/store/fold"
)

// While the primary is down, each write gets its final timestamp (clock) and is spooled. Timestamps must be in the same
// order as acknowledgements, even if other instances still reach the primary. Let t be the true time, and estimate this
// instance's reading of it. Let e be the maximum error of that reading, and E the maximum for any instance that writes to
// the primary (clockError):
//
//	sent to the primary  clock = estimate + e, which is between t and t + 2E
//	spooled              clock = estimate + e + 2E, acknowledged once estimate − e > clock
//
// A spooled operation sorts after every operation acknowledged earlier, because their timestamps are at most t + 2E. It
// sorts before every later operation, because it is acknowledged only after its timestamp has passed. An instance does
// not spool if e is unknown or too large.
//
// The estimate is that of the write's arrival, even if it has waited or a commit has hung since. Its user may have clicked
// again on another instance, and that click must win.
//
// Only the response is delayed; the lane continues with its next batch. Later writes to the same edge on this instance
// still stay in order; see orderAfterSpool and [uncertainCommits].
//
// After an import or a write in another region, an edge's stored timestamp may be more than 2E in the future. A spooled
// operation's timestamp is therefore also raised above any timestamp of that edge in the caches, the spool or the
// client's version token.

// spoolable reports whether err means that the primary is down.
func spoolable(err error) bool {
	return errors.Is(err, likes.ErrUnavailable) || errors.Is(err, likes.ErrUncertain)
}

// clockAt returns the timestamp of a moment of the local clock.
func (s *Service) clockAt(local time.Time) likes.Clock {
	return likes.ClockAt(s.clock.Time().Add(time.Until(local)), s.clock.Instance())
}

// raise advances the timestamps of new writes to an upper bound of the true time of their arrival. If the local clock's
// error may be too large, raise first synchronizes that clock with the primary.
func (s *Service) raise(ctx context.Context, writes []store.Write, arrived time.Time) error {
	if err := awaitEarlier(ctx, s.orderAfterSpool(writes)); err != nil {
		return err
	}

	e, ok := s.clock.Bound()
	if !ok || e > s.timing.clockError {
		err := s.primaryBreaker.Do(ctx, func(ctx context.Context) error { return s.clock.Measure(ctx, s.primary.Now) })
		if err != nil {
			return likes.Errorf(likes.ErrUnavailable, "the clock is not known well enough to order operations: %w", err)
		}
		e, _ = s.clock.Bound()
		if e > s.timing.clockError {
			return likes.Errorf(likes.ErrUnavailable, "the clock's error is %v, more than %v, so operations cannot be ordered; the primary responds too slowly",
				e, s.timing.clockError)
		}
	}

	upper := s.clockAt(arrived.Add(e))
	for i := range writes {
		writes[i].Clock = max(writes[i].Clock, upper.Back(writes[i].Delay))
		upper = upper.Next() // the primary tells the writes of a batch apart by their clocks
	}
	return nil
}

// orderAfterSpool raises each write's timestamp above that of any spooled operation on the same edge. Otherwise the
// spooled operation would win when it is replayed. The result is the time until the spooled timestamps have passed. It
// can be positive if a client sent a write without waiting for the response to its previous one.
func (s *Service) orderAfterSpool(writes []store.Write) (wait time.Duration) {
	if s.spool.Len() == 0 {
		return 0
	}
	for i := range writes {
		if m, ok := s.spooledBefore(writes[i]); ok {
			writes[i].Clock = max(writes[i].Clock, m.Fixed.Next())
			wait = max(wait, s.ahead(m.Fixed))
		}
	}
	return wait
}

// spooledBefore returns the newest spooled operation on a write's edge, unless that has overtaken the write.
func (s *Service) spooledBefore(w store.Write) (likes.Mutation, bool) {
	m, ok := s.spool.Latest(w.Edge)
	return m, ok && !m.Fixed.Overtakes(w.Clock, s.clockAt(time.Now()))
}

// ahead returns the wait until c has certainly passed. It returns 0 if c is too
// far ahead to wait for, as after an import or a change of primary.
func (s *Service) ahead(c likes.Clock) time.Duration {
	if wait, _ := s.clock.Until(c); wait <= s.timing.spoolWait {
		return wait
	}
	return 0
}

// spoolAfter spools the writes if err means that the primary is down.
func (s *Service) spoolAfter(ctx context.Context, err error, writes []store.Write, out []store.Written, arrived, until time.Time) error {
	if s.spool == nil || !spoolable(err) {
		return err
	}
	if errors.Is(err, likes.ErrUncertain) {
		s.uncertainCommits.add(writes, until)
	} else {
		until = time.Time{} // the commit certainly failed
	}
	if e := s.spoolWrites(ctx, writes, out, arrived, until); e != nil {
		if errors.Is(err, likes.ErrUncertain) {
			return err // the commit may have succeeded even though spooling failed
		}
		return e
	}
	if errors.Is(err, likes.ErrUncertain) {
		for i := range out {
			if out[i].Err != nil {
				out[i].Err = err // this write may have been applied too
			}
		}
	}
	return nil
}

// spoolWrites spools new writes and marks them as accepted. If their commit had an unknown outcome, the caller passes
// that commit's deadline, and the responses are delayed until then. Otherwise the commit could arrive late and overwrite
// the client's next write.
func (s *Service) spoolWrites(ctx context.Context, writes []store.Write, out []store.Written, arrived, until time.Time) (err error) {
	kept := len(writes)
	defer func() { s.spooled(kept, err) }()

	e, ok := s.clock.Bound()
	if !ok || 2*e+s.timing.spoolMargin > s.timing.spoolWait {
		return likes.Errorf(likes.ErrUnavailable,
			"the database is down, and operations cannot be spooled: the error of this instance's clock is not known or too large (%v)", e)
	}

	// Give each write its final timestamp, above those that its edge is known to have had before.
	ms := make([]likes.Mutation, 0, len(writes))
	at := make([]int, 0, len(writes)) // the index of each mutation in writes
	fixed := s.clockAt(arrived.Add(e + s.timing.spoolMargin))
	known := s.clocksToExceed(ctx, writes)
	for i, w := range writes {
		op := likes.Clear
		if w.Liked {
			op = likes.Set
		}
		m := likes.Mutation{Op: op, Edge: w.Edge, Fixed: max(fixed.Back(w.Delay), w.Clock, known[i].Next()), LikedAt: w.LikedAt}
		if m.Fixed > likes.MaxClock {
			out[i] = store.Written{Err: likes.Errorf(likes.ErrUnavailable,
				"the database is down, and an operation on %v cannot be spooled: its clock is at the end of time", w.Edge.Item)}
			continue
		}
		ms = append(ms, m)
		at = append(at, i)
	}

	kept = len(ms)
	if kept == 0 {
		return nil
	}
	if err := s.spool.Append(ctx, ms); err != nil {
		return err
	}

	// Hold each response until its timestamp and the deadline of the uncertain commit have passed.
	hold, _ := s.clock.Until(fixed) // cannot fail: s.clock.Bound succeeded above
	hold = max(hold, time.Until(until))
	for n, i := range at {
		out[i] = store.Written{Accepted: true, Clock: ms[n].Fixed, Hold: max(hold, s.ahead(ms[n].Fixed))}
	}
	return nil
}

// clocksToExceed returns each edge's newest clock in the spool, or in the caches if it is in the future. It returns 0 for
// other edges. An ordinary clock in the caches is either below the write's own, or belongs to a later click.
func (s *Service) clocksToExceed(ctx context.Context, writes []store.Write) []likes.Clock {
	keys := make([]store.CacheKey, len(writes))
	for i := range writes {
		keys[i] = writes[i].Edge
	}
	cached := s.cache.Get(ctx, keys)

	e, _ := s.clock.Bound()
	newestOrdinary := s.clockAt(time.Now().Add(e + s.timing.spoolMargin))
	known := make([]likes.Clock, len(writes))
	for i, k := range keys {
		if v := cached[i]; v.Err == nil && v.Present {
			known[i] = clockOf(v.CacheValue)
		}
		if v, _, ok := s.edges.Last(k); ok {
			known[i] = max(known[i], clockOf(v.CacheValue))
		}
		if known[i] <= newestOrdinary {
			known[i] = 0
		}
		if m, ok := s.spooledBefore(writes[i]); ok {
			known[i] = max(known[i], m.Fixed)
		}
	}
	return known
}

// spoolAdds spools events. They need no clocks, since they are unordered.
func (s *Service) spoolAdds(ctx context.Context, adds []store.Add, out []store.Added) (err error) {
	defer func() { s.spooled(len(adds), err) }()
	ms := make([]likes.Mutation, len(adds))
	for i, a := range adds {
		ms[i] = likes.Mutation{Op: likes.Add, Edge: store.CacheKeyOf(a.Key), Event: a.Event}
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

// replaySpool replays the spool, oldest first, whenever the primary is up,
// until the context ends. New writes need not wait, because their clocks are
// later than the spooled ones.
func (s *Service) replaySpool(ctx context.Context) {
	if s.spool != nil {
		spool.Replay(ctx, s.spool, s.timing.recoverEvery, s.primaryBreaker.Up, s.replay, s.hooks.Replayed)
	}
}

// replay applies spooled operations to the primary. They have their timestamps already, so they are never spooled again.
func (s *Service) replay(ctx context.Context, ms []likes.Mutation) []likes.Result {
	out := make([]likes.Result, len(ms))
	var events, ops []likes.Mutation
	var eventAt, opAt []int
	var wait time.Duration
	for i, m := range ms {
		if m.Op == likes.Add {
			events = append(events, m)
			eventAt = append(eventAt, i)
		} else {
			ops = append(ops, m)
			opAt = append(opAt, i)
			wait = max(wait, s.ahead(m.Fixed))
		}
	}

	// Wait until the timestamps have passed. If the primary stored a future timestamp, it would give later writes an even
	// higher one, and those writes would be acknowledged before their timestamps had passed.
	if err := awaitEarlier(ctx, wait); err != nil {
		return slices.Repeat([]likes.Result{{Err: err}}, len(ms))
	}

	if len(ops) > 0 {
		// A like that repeats a stored one must not change its time.
		if err := s.keepLikedAt(ctx, ops); err != nil {
			return slices.Repeat([]likes.Result{{Err: err}}, len(ms))
		}
		for n, r := range s.path.Apply(ctx, ops) {
			out[opAt[n]] = r
		}
	}
	if len(events) > 0 {
		for n, r := range s.replayEvents(ctx, events) {
			out[eventAt[n]] = r
		}
	}
	return out
}

// replayEvents applies spooled views and shares to the primary.
func (s *Service) replayEvents(ctx context.Context, events []likes.Mutation) []likes.Result {
	var tally fold.Tally
	adds := tally.Fold(events, s.clock.Time())
	added := tally.Added()
	err := writepath.AddApart(adds, added, func(adds []store.Add, added []store.Added) error { return s.add(ctx, adds, added) })
	if err != nil {
		return slices.Repeat([]likes.Result{{Err: err}}, len(events))
	}

	results := make([]likes.Result, len(events))
	tally.Results(events, added, s.clock.Time(), results)
	return results
}
