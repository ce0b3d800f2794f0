package tier3

import (
	"context"
	"time"

	"likectl/pkg/base/admission"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// order assigns timestamps to new operations; replays keep theirs. It also computes the count after each operation. If a
// call has several operations on the same edge or item, each sees the effect of the earlier ones.
func (s *Service) order(ctx context.Context, c *call, out []likes.Result) {
	clockError, err := s.clockError()
	if err != nil {
		c.refuse(func(*operation) error { return err }, out)
		return
	}

	if err := s.mayIssue(ctx); err != nil {
		c.refuseNew(err, out)
	}

	c.beginOrdering(s.Clock.Ahead(clockError))
	c.refuse(func(o *operation) error {
		if o.Op == likes.Add {
			c.predictEvent(o)
			return nil
		}
		return s.orderInCall(c, o)
	}, out)
}

var errNoInstanceID = likes.Errorf(likes.ErrUnavailable, "the operation was not taken: this instance holds no id, "+
	"so another one could give an operation the same clock; it asks the first database for one")

// clockError returns the maximum error of the instance's clock, or ErrUnavailable if that is too large to order operations.
func (s *Service) clockError() (time.Duration, error) {
	bound, known := s.Clock.Bound()
	switch {
	case !known:
		return 0, likes.Errorf(likes.ErrUnavailable,
			"the operation was not taken: this instance has not reached the first database yet, whose clock orders operations")
	case 2*bound > s.timing.maxCommitWait:
		return 0, likes.Errorf(likes.ErrUnavailable,
			"the operation was not taken: the error of this instance's clock is too large (%v), so it cannot be ordered", bound)
	}
	return bound, nil
}

// needsTimestamp reports whether the operation is a new like or unlike.
func (o *operation) needsTimestamp() bool { return o.issued && o.Op != likes.Add }

// mayIssue returns the reason, if any, why a call's new likes and unlikes must not get timestamps.
func (s *Service) mayIssue(ctx context.Context) error {
	if s.Clock.Held() == 0 {
		return errNoInstanceID
	}
	return admission.Abandoned(ctx)
}

// refuseNew fails the new likes and unlikes, and keeps replays, views and shares.
func (c *call) refuseNew(err error, out []likes.Result) {
	c.refuse(func(o *operation) error {
		if o.needsTimestamp() {
			return err
		}
		return nil
	}, out)
}

// ordering holds the effects of a call's earlier operations, which its later ones must see.
type ordering struct {
	// now is the timestamp of a new operation that has not waited, and vote the last Set that needed a higher
	// one than its arrival.
	now  likes.Clock
	vote likes.Mutation
	// arrival is the timestamp of those that came at the time arrived.
	arrival likes.Clock
	arrived time.Time

	// The maps stay empty unless the call has several operations.
	several   bool
	registers map[likes.Edge]likes.Register
	counts    map[store.Key]int64
	events    map[eventOf]struct{}
}

func (c *call) beginOrdering(now likes.Clock) {
	c.now = now
	c.arrival = now
	c.arrived = time.Time{}
	c.vote = likes.Mutation{}
	c.several = len(c.ops) > 1
	if c.several && c.registers == nil {
		c.registers = make(map[likes.Edge]likes.Register)
		c.counts = make(map[store.Key]int64)
		c.events = make(map[eventOf]struct{})
	}

	clear(c.registers)
	clear(c.counts)
	clear(c.events)
}

// addToCount sets the count after an operation that changes it by delta.
func (c *ordering) addToCount(o *operation, delta int64) {
	key := store.KeyOf(o.Edge)
	before, ok := c.counts[key]
	if !ok {
		before = o.known.Count.N
	}

	o.count = before + delta
	if c.several {
		c.counts[key] = o.count
	}
}

// predictEvent counts a view or share, unless it repeats one of this call. The database detects the other duplicates.
func (c *ordering) predictEvent(o *operation) {
	id := eventOf{store.KeyOf(o.Edge), o.Event}
	_, repeated := c.events[id]
	if c.several {
		c.events[id] = struct{}{}
	}

	o.changed = !repeated
	c.addToCount(o, number(o.changed))
}

// orderInCall orders a like or an unlike after the call's earlier operations, and predicts its count.
func (s *Service) orderInCall(c *call, o *operation) error {
	before, ok := c.registers[o.Edge]
	if !ok {
		before = o.known.Register
	}

	if o.issued && !o.Arrived.Equal(c.arrived) { // those of one request share a timestamp
		c.arrived = o.Arrived
		c.arrival = c.now.Back(o.Delay())
	}

	// The Clears of a vote must not be older than its Set, or two concurrent votes could both stand.
	followsVote := o.Edge.Item == c.vote.Edge.Item && o.Edge.User == c.vote.Edge.User
	if o.issued && o.Op == likes.Clear && followsVote {
		o.After = max(o.After, c.vote.Fixed)
	}
	if err := s.orderOne(o, &c.ordering, before); err != nil {
		return err
	}
	if o.issued && o.Op == likes.Set && o.Fixed > c.arrival {
		c.vote = o.Mutation
	}

	after, newer := before.Replay(o.Op == likes.Set, o.Fixed, o.LikedAt)
	if !newer || o.issued && o.obsolete {
		after = before
	}
	c.addToCount(o, number(after.Liked)-number(before.Liked))
	if c.several {
		c.registers[o.Edge] = after
	}
	return nil
}

// orderOne predicts an operation's effect. Unless the operation is a replay, orderOne first gives it a timestamp above
// every known timestamp of its edge, except that of a later click. A repeated like keeps the original LikedAt.
func (s *Service) orderOne(o *operation, c *ordering, stored likes.Register) error {
	current := s.newest(o, stored)
	liked := o.Op == likes.Set

	if o.issued {
		seen := max(current.Clock, o.After)
		if current.Clock.Overtakes(c.arrival, c.now) {
			seen = o.After
		}
		o.Fixed = s.steps.clock(o.Edge, c.arrival, c.now, seen, s.Clock.Instance())
		if o.Fixed > likes.MaxClock {
			return likes.Errorf(likes.ErrUnavailable, "the operation on %v was not taken: its clock would be at the end of time", o.Edge.Item)
		}
		if liked && current.Liked {
			o.LikedAt = current.LikedAt
			if o.LikedAt.IsZero() { // recents do not store LikedAt
				o.LikedAt = current.Clock.Time()
			}
		}
	}
	if liked && o.LikedAt.IsZero() {
		o.LikedAt = o.Fixed.Time()
	}

	_, newer := current.Replay(liked, o.Fixed, o.LikedAt)
	o.changed = current.Liked != liked
	o.obsolete = !newer
	o.first = current.Clock == 0 && o.known.err == nil
	return nil
}

// newest returns an edge's newest known state, from the database, earlier
// operations in this call, local and shared recents, and the spool.
func (s *Service) newest(o *operation, stored likes.Register) likes.Register {
	now := stored
	if o.known.recent > now.Clock {
		now = likes.Register{Liked: o.known.liked, Clock: o.known.recent}
	}
	if v, _, ok := s.edges.Last(o.Edge); ok && likes.Clock(v.Version) >= now.Clock && v.Version > int64(stored.Clock) {
		now = v.register()
	}
	if v, ok := s.spooledEdge(o.Edge); ok && likes.Clock(v.Version) > now.Clock {
		now = v.register()
	}
	return now
}
