package tier3

import (
	"context"
	"errors"

	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
)

// spool stores operations locally after their append failed. They have fixed clocks, so late or repeated delivery is
// safe.
func (s *Service) spool(ctx context.Context, c *call, out []likes.Result) {
	var ms []likes.Mutation
	for i := range c.ops {
		if o := &c.ops[i]; o.offset < 0 {
			m := o.Mutation
			m.After = 0 // m.Fixed already takes m.After into account
			ms = append(ms, m)
		}
	}
	if len(ms) == 0 {
		return
	}
	err := s.own.Spool.Append(ctx, ms)
	if s.hooks.Spooled != nil {
		s.hooks.Spooled(len(ms), err)
	}
	if err == nil {
		return
	}
	c.refuse(func(o *operation) error {
		switch {
		case o.offset >= 0:
			return nil
		case o.sent: // the operation may be in the log even though spooling failed
			return likes.Errorf(likes.ErrUncertain, "the log did not confirm the operation, and it could not be spooled; retrying is safe: %w", errors.Join(o.err, err))
		default:
			return err
		}
	}, out)
}

// replaySpool appends spooled operations to the log, oldest first, whenever the log is up, until the context ends.
func (s *Service) replaySpool(ctx context.Context) {
	if s.own.Spool != nil {
		spool.Replay(ctx, s.own.Spool, s.timing.recoverEvery, s.wholeLogUp, s.relog, s.hooks.Replayed)
	}
}

// wholeLogUp reports whether every leader answers. A replay that fails for one would append the others' records again and again.
func (s *Service) wholeLogUp() bool {
	return s.LogBreaker.Up() && (s.Brokers == nil || len(s.Brokers.NodesDown()) == 0)
}

// relog appends spooled operations to the log. It never spools them again.
func (s *Service) relog(ctx context.Context, ms []likes.Mutation) []likes.Result {
	rs, places, out := make([]record, len(ms)), make([]place, len(ms)), make([]likes.Result, len(ms))
	for i := range ms {
		rs[i] = s.recordOf(&ms[i], false, false)
	}
	err := s.flush(ctx, 0, rs, places)
	for i := range out {
		if out[i].Err = err; err == nil {
			out[i].Err = places[i].err
		}
		if out[i].Err == nil && ms[i].Op != likes.Add {
			s.remember(&ms[i], 0) // it leaves the spool before its database has it
		}
	}
	return out
}

// spooledEdge returns the state that the edge's newest spooled operation requests, if there is such an operation.
func (s *Service) spooledEdge(e likes.Edge) (edge, bool) {
	if s.own.Spool == nil || s.own.Spool.Len() == 0 {
		return edge{}, false
	}
	m, ok := s.own.Spool.Latest(e)
	if !ok {
		return edge{}, false
	}
	return requestedBy(&m), true
}

// errNotYet means that a token's operation is not readable yet.
func errNotYet(v likes.Version) error {
	return likes.Errorf(likes.ErrNotYet, "the operation with clock %d on %v is acknowledged and not applied yet; it will be", int64(v.Clock), v.Edge.Item)
}

// notYet wraps the failure of a read with a version token as ErrNotYet.
func notYet(err error) error {
	if errors.Is(err, likes.ErrNotYet) {
		return err
	}
	return likes.Errorf(likes.ErrNotYet, "nothing as new as the version token can be read: %w", err)
}
