package tier3

import (
	"context"
	"errors"
	"time"

	"likectl/pkg/base/batch"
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
	widths  []int // see Service.readWidths
	known   []batch.Answer[known]
	records []record
	places  []batch.Answer[place]
	recents []recentOp
	cached  []batch.Answer[struct{}]

	ordering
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
	(*Service).readState,
	(*Service).order,
	(*Service).makeDurable,
	(*Service).cacheRecents,
	(*Service).commitWait,
}

// answered passes the acknowledged operations and those of erased users to the Answered hook. As at the lower tiers, it
// leaves out replays, invalid operations and backend failures.
func (s *Service) answered(ms []likes.Mutation, out []likes.Result) {
	if s.hooks.Answered == nil {
		return
	}

	decided := make([]likes.Mutation, 0, len(ms))
	results := make([]likes.Result, 0, len(ms))
	for i := range out {
		if (out[i].Err == nil || errors.Is(out[i].Err, likes.ErrErased)) && ms[i].Fixed == 0 {
			decided = append(decided, ms[i])
			results = append(results, out[i])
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

// commitWait blocks until the timestamps of the new operations are certainly in the past.
//
// An import or a write in another region can push an edge's timestamp too far into the future to wait for. In that case
// commitWait waits until the database has the operation. Other instances then find the timestamp there, and assign a higher
// one to their next write.
func (s *Service) commitWait(ctx context.Context, c *call, out []likes.Result) {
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
	err := s.edgesAt(ctx, s.databaseOf(e.Item), []likes.Edge{e}, []int{s.partition(e)}, at[:])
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
	case o.obsolete && (o.changed || !o.issued): // a click that agrees with the later one has merely changed nothing
		r.Outcome = likes.Superseded
	case o.changed:
		r.Outcome = likes.Changed
	default:
		r.Outcome = likes.Unchanged
	}
	if o.issued {
		c := count{CacheValue: valueOf(o.known.Count), AsOf: o.known.asOf}
		c.N = o.count
		r.Count = s.answer(o.Edge.Item, &c, likes.FromStore, bound)
	}
	return r
}
