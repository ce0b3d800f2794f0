package logtier

import (
	"context"
	"errors"
	"time"

	"likectl/pkg/batch"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// operation is the state of one mutation in the write pipeline.
type operation struct {
	likes.Mutation      // Mutation.Fixed holds the timestamp once it is assigned
	at             int  // index of the mutation in the slice passed to Apply
	issued         bool // false for a replay, which has a fixed clock
	known          known

	// count is the item's count including this operation. changed means that the operation is expected to change the
	// edge's state. obsolete means that the operation is not newer than the edge's known state.
	count             int64
	changed, obsolete bool
	// first means that the database read succeeded and no earlier operation on the edge is known.
	first bool

	record record
	// offset is the record's log offset, or -1 if the append failed. In that case err is the cause, and the operation
	// is acknowledged only if it reaches the spool.
	offset int64
	err    error
	// sent means that an earlier attempt may already have appended the operation.
	sent bool
}

// call holds the reusable buffers of one Apply.
type call struct {
	ops     []operation
	edges   []likes.Edge
	lanes   []int
	known   []batch.Answer[known]
	records []record
	places  []batch.Answer[place]
	notes   []note
	noted   []batch.Answer[struct{}]

	// Service.order uses these maps only if a call has several operations.
	registers map[likes.Edge]likes.Register
	counts    map[store.Key]int64
	events    map[eventOf]struct{}
}

// eventOf is the deduplication key of an Add.
type eventOf struct {
	store.Key
	likes.EventID
}

// size returns a slice of length n, reusing s if it is large enough.
func size[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n)
	}
	return s[:n]
}

// Apply implements [likes.Service]. It acknowledges an operation once the log has the operation and its timestamp is
// certainly in the past (commit wait). The wait ensures that any later operation, on any instance, gets a higher
// timestamp.
func (s *Service) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	out := make([]likes.Result, len(ms))
	err := likes.CheckApply(len(ms))
	if err == nil && !s.calls.enter() {
		err = likes.Errorf(likes.ErrUnavailable, "this instance is ending: the operation was not taken")
	}
	if err != nil {
		for i := range out {
			out[i].Err = err
		}
		return out
	}
	defer s.calls.leave()
	c := s.scratch.Get().(*call) //nolint:forcetypeassert // the pool holds only this type
	c.ops = c.ops[:0]
	for i := range ms {
		if err := ms[i].Validate(); err != nil {
			out[i].Err = err
			continue
		}
		c.ops = append(c.ops, operation{Mutation: ms[i], at: i, issued: ms[i].Fixed == 0, offset: -1})
	}
	for _, stage := range stages {
		if len(c.ops) > 0 {
			stage(s, ctx, c, out)
		}
	}
	bound := s.bound()
	for i := range c.ops {
		out[c.ops[i].at] = s.result(&c.ops[i], bound)
	}
	clear(c.ops[:cap(c.ops)]) // release the references
	s.scratch.Put(c)
	s.answered(ms, out)
	return out
}

// stages lists the steps of the write pipeline. If an operation fails in one step, that step stores the error as its
// result, and later steps skip the operation.
var stages = [...]func(*Service, context.Context, *call, []likes.Result){
	(*Service).learn, (*Service).order, (*Service).keep, (*Service).tell, (*Service).outwait,
}

// answered passes the acknowledged operations and those of erased users to the Answered hook. As at the lower tiers, it
// leaves out replays, invalid operations and backend failures.
func (s *Service) answered(ms []likes.Mutation, out []likes.Result) {
	if s.hooks.Answered == nil {
		return
	}
	decided, results := make([]likes.Mutation, 0, len(ms)), make([]likes.Result, 0, len(ms))
	for i := range out {
		if (out[i].Err == nil || errors.Is(out[i].Err, likes.ErrErased)) && ms[i].Fixed == 0 {
			decided, results = append(decided, ms[i]), append(results, out[i])
		}
	}
	if len(decided) > 0 {
		s.hooks.Answered(decided, results)
	}
}

// refuse fails each operation for which the callback returns an error, and removes it from the call.
func (c *call) refuse(of func(*operation) error, out []likes.Result) {
	left := c.ops[:0]
	for i := range c.ops {
		if err := of(&c.ops[i]); err != nil {
			out[c.ops[i].at] = likes.Result{Err: err}
			continue
		}
		left = append(left, c.ops[i])
	}
	c.ops = left
}

// order assigns timestamps to new operations; replays keep theirs. It also computes the count after each operation. If a
// call has several operations on the same edge or item, each sees the effect of the earlier ones.
func (s *Service) order(_ context.Context, c *call, out []likes.Result) {
	e, sure := s.Clock.Bound()
	if !sure {
		c.refuse(func(*operation) error {
			return likes.Errorf(likes.ErrUnavailable, "the operation was not taken: this instance has not reached the first database yet, whose clock orders operations")
		}, out)
		return
	}
	if 2*e > s.timing.maxCommitWait {
		c.refuse(func(*operation) error {
			return likes.Errorf(likes.ErrUnavailable,
				"the operation was not taken: the error of this instance's clock is too large (%v), so it cannot be ordered", e)
		}, out)
		return
	}
	if s.Clock.Held() == 0 { // without an instance id, accept only replays, views and shares
		c.refuse(func(o *operation) error {
			if !o.issued || o.Op == likes.Add {
				return nil
			}
			return likes.Errorf(likes.ErrUnavailable, "the operation was not taken: this instance holds no id, "+
				"so another one could give an operation the same clock; it asks the first database for one")
		}, out)
		if len(c.ops) == 0 {
			return
		}
	}
	newest, several := s.Clock.Ahead(e), len(c.ops) > 1
	if several && c.registers == nil {
		c.registers, c.counts, c.events = make(map[likes.Edge]likes.Register), make(map[store.Key]int64), make(map[eventOf]struct{})
	}
	clear(c.registers)
	clear(c.counts)
	clear(c.events)
	var vote likes.Mutation // the last Set whose timestamp had to be raised
	c.refuse(func(o *operation) error {
		key, count, stored := store.KeyOf(o.Edge), o.known.Count.N, o.known.Register
		if several {
			if n, ok := c.counts[key]; ok {
				count = n
			}
			if r, ok := c.registers[o.Edge]; ok {
				stored = r
			}
		}
		if o.Op == likes.Add {
			// Only duplicates within this call can be detected here. The database
			// detects the others.
			id := eventOf{key, o.Event}
			if _, again := c.events[id]; !again {
				count++
				o.changed = true
			}
			if several {
				c.events[id] = struct{}{}
			}
		} else {
			// The Clears of a vote must not be older than its Set, or two concurrent votes could both stand.
			if o.issued && o.Op == likes.Clear && o.Edge.Item == vote.Edge.Item && o.Edge.User == vote.Edge.User {
				o.After = max(o.After, vote.Fixed)
			}
			if err := s.orderOne(o, newest, stored); err != nil {
				return err
			}
			if o.issued && o.Op == likes.Set && o.Fixed > newest {
				vote = o.Mutation
			}
			if r, newer := stored.Replay(o.Op == likes.Set, o.Fixed, o.LikedAt); newer {
				count += number(r.Liked) - number(stored.Liked)
				stored = r
			}
		}
		if o.count = count; several {
			c.counts[key] = count
			if o.Op != likes.Add {
				c.registers[o.Edge] = stored
			}
		}
		return nil
	}, out)
}

// orderOne predicts an operation's effect. Unless the operation is a replay, orderOne first gives it a timestamp above
// every known timestamp of its edge. A repeated like keeps the original LikedAt.
func (s *Service) orderOne(o *operation, clock likes.Clock, stored likes.Register) error {
	now, liked := s.newest(o, stored), o.Op == likes.Set
	if o.issued {
		o.Fixed = s.steps.clock(o.Edge, clock, max(now.Clock, o.After), s.Clock.Instance())
		if o.Fixed > likes.MaxClock {
			return likes.Errorf(likes.ErrUnavailable, "the operation on %v was not taken: its clock would be at the end of time", o.Edge.Item)
		}
		if liked && now.Liked {
			if o.LikedAt = now.LikedAt; o.LikedAt.IsZero() { // recents do not store LikedAt
				o.LikedAt = now.Clock.Time()
			}
		}
	}
	if liked && o.LikedAt.IsZero() {
		o.LikedAt = o.Fixed.Time()
	}
	_, newer := now.Replay(liked, o.Fixed, o.LikedAt)
	o.changed, o.obsolete, o.first = now.Liked != liked, !newer, now.Clock == 0 && o.known.err == nil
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
	if v, ok := s.waiting(o.Edge); ok && likes.Clock(v.Version) > now.Clock {
		now = v.register()
	}
	return now
}

// outwait performs the commit wait: it blocks until the timestamps of the new operations are certainly in the past.
//
// An import or a write in another region can push an edge's timestamp too far into the future to wait for. In that case
// outwait waits until the database has the operation. Other instances then find the timestamp there, and assign a higher
// one to their next write.
func (s *Service) outwait(ctx context.Context, c *call, out []likes.Result) {
	newest, ahead := likes.Clock(0), false
	far := likes.ClockAt(s.Clock.Time().Add(s.timing.maxCommitWait), 0)
	for i := range c.ops {
		switch o := &c.ops[i]; {
		case !o.issued:
		case o.Fixed > far:
			ahead = true
		default:
			newest = max(newest, o.Fixed)
		}
	}
	err := s.Clock.Outwait(ctx, newest)
	if err != nil {
		err = likes.Errorf(likes.ErrUncertain, "the operation is stored and will be applied, but its order could not be confirmed in time: %w", err)
		c.refuse(func(o *operation) error {
			if o.issued {
				return err
			}
			return nil
		}, out)
	} else if ahead {
		s.awaitAhead(ctx, c, far, out)
	}
}

// awaitAhead waits until the databases have applied the operations whose clocks are far in the future. It skips spooled
// operations.
func (s *Service) awaitAhead(ctx context.Context, c *call, far likes.Clock, out []likes.Result) {
	ctx, cancel := context.WithTimeout(ctx, s.timing.maxCommitWait)
	defer cancel()
	tick := time.NewTicker(s.timing.askEvery)
	defer tick.Stop()
	c.refuse(func(o *operation) error {
		for o.issued && o.Fixed > far && o.offset >= 0 {
			at, err := s.edgeAt(ctx, o.Edge)
			if err == nil && (at.Erased || at.Clock >= o.Fixed) {
				return nil
			}
			select {
			case <-tick.C:
			case <-ctx.Done():
				return likes.Errorf(likes.ErrUncertain, "the operation will be applied; its clock is far ahead of the time, and its database did not have it in time: %w",
					errors.Join(err, ctx.Err()))
			}
		}
		return nil
	}, out)
}

// edgeAt reads one edge with its count.
func (s *Service) edgeAt(ctx context.Context, e likes.Edge) (store.EdgeAt, error) {
	var at [1]store.EdgeAt
	err := s.edgesAt(ctx, s.cluster(e.Item), []likes.Edge{e}, []int{s.partition(e)}, at[:])
	return at[0], err
}

// result builds the result of a durable operation.
func (s *Service) result(o *operation, bound int64) likes.Result {
	r := likes.Result{Outcome: likes.Accepted, Version: likes.Version{Edge: o.Edge}}
	if o.Op != likes.Add { // views and shares are unordered, so they need no clock
		r.Version.Clock = o.Fixed
	}
	r.Version.Mark = s.mark(o.Op == likes.Set, s.markedPartition(o.Edge, o.record.partition), o.offset)
	if o.offset < 0 || o.known.err != nil { // the operation's effect is unknown
		r.Logged = o.offset >= 0
		return r
	}
	r.Version.Epoch = o.known.Count.Version.Epoch
	switch {
	case o.obsolete:
		r.Outcome = likes.Superseded
	case o.changed:
		r.Outcome = likes.Changed
	default:
		r.Outcome = likes.Unchanged
	}
	if o.issued {
		c := count{CellValue: valueOf(o.known.Count), AsOf: o.known.asOf}
		c.N = o.count
		r.Count = answer(&c, likes.FromStore, bound)
	}
	return r
}
