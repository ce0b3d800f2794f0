package tier3

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/fold"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sqlstore/tables"
)

// mayRepeat reports whether a new like or unlike lacks the stored state of its edge; see [logrecord.Record.MayRepeat].
func (o *operation) mayRepeat() bool {
	if !o.needsTimestamp() {
		return false
	}
	hasOtherTime := o.Op == likes.Set && o.known.Liked && !o.changed && !o.LikedAt.Equal(o.known.LikedAt)
	return o.known.err != nil || hasOtherTime
}

// correctUnread reads the edges that the instances have not read, and corrects a window's writes to them.
//
// The result depends on the order in which records arrive, so only the region that accepted an operation decides. It
// appends the corrected operation to the log with a higher clock, and every other reader applies that as usual.
func (w *window) correctUnread(ctx context.Context) error {
	if len(w.unread) == 0 {
		return nil
	}

	// The read uses the connection that is reserved for this window. In a burst, it would otherwise take one from the feeds.
	ctx, cancel := context.WithTimeout(store.Passing(ctx), commitTimeout)
	defer cancel()
	stored := map[likes.Edge]likes.Register{}
	unread := tables.Map(w.unread, func(i int) likes.Edge { return w.ops[i].Edge })
	times, err := fold.RepeatTimes(w.ops, unread, func(edges []likes.Edge, out []store.EdgeAt) error {
		err := w.breaker.Do(ctx, func(ctx context.Context) error {
			return w.db.EdgesAt(ctx, w.topic, edges, tables.Map(edges, w.layout.Partition), out)
		})
		for i, e := range edges {
			stored[e] = out[i].Register
		}
		return err
	})
	if breaker.Refused(err) { // reported as a failed write, it would keep the breaker open
		return err
	}

	if err == nil {
		corrected := correctWrites(w.Writes, w.overtake(stored), times)
		err = logrecord.AppendTo(ctx, w.backs.Log, w.layout, corrected, nil)
	}
	if err != nil { // hide the error's kind: no record is at fault, and the window is not applied
		return likes.Errorf(likes.ErrUnavailable, "check the operations that were accepted without a read: %s", err.Error())
	}
	return nil
}

// overtake applies the window's operations to the given edges, in the order of the log. An unread operation that would
// lose to a timestamp in the future gets the next higher clock. The result has the states that such operations leave.
//
// A timestamp in the past stands, because it may belong to a later click that reached the log first.
func (w *window) overtake(edges map[likes.Edge]likes.Register) map[likes.Edge]likes.Register {
	future := likes.ClockAt(w.backs.Clock.Time().Add(standard().maxCommitWait), 0)
	overtaken := map[likes.Edge]likes.Register{}
	for i, m := range w.ops {
		before, ok := edges[m.Edge]
		if !ok {
			continue
		}

		_, isUnread := slices.BinarySearch(w.unread, i)
		overtakes := isUnread && before.Clock > max(future, m.Fixed) && before.Clock < likes.MaxClock
		if overtakes {
			m.Fixed = before.Clock + 1 // less than a microsecond, so that the user's next write still wins
			if before.Liked && m.Op == likes.Set {
				m.LikedAt = before.LikedAt
			}
		}

		edges[m.Edge], _ = before.Replay(m.Op == likes.Set, m.Fixed, m.LikedAt)
		if overtakes {
			overtaken[m.Edge] = edges[m.Edge]
		}
	}
	return overtaken
}

// correctWrites gives writes their overtaking states, and repeated likes their stored times. It returns the changed writes.
func correctWrites(writes []store.Write, overtaken map[likes.Edge]likes.Register, times map[likes.Edge]time.Time) (corrected []likes.Mutation) {
	for i := range writes {
		w := &writes[i]
		at, repeated := times[w.Edge]
		switch r := overtaken[w.Edge]; {
		case r.Clock > w.Clock:
			w.Liked = r.Liked
			w.Clock = r.Clock
			w.LikedAt = r.LikedAt
			w.Cause = likes.ByRequest
		case repeated && w.Cause == likes.ByRequest && !at.Equal(w.LikedAt) && w.Clock < likes.MaxClock:
			w.Clock++ // less than a microsecond, as above
			w.LikedAt = at
		default:
			continue
		}

		m := likes.Mutation{Op: likes.Clear, Edge: w.Edge, Fixed: w.Clock}
		if w.Liked {
			m.Op = likes.Set
			m.LikedAt = w.LikedAt
		}
		corrected = append(corrected, m)
	}
	return corrected
}
