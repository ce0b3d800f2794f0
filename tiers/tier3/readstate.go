package tier3

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"likectl/pkg/base/admission"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// ChecksAdmission tells the API that Apply runs a postponed check beside its reads; see [admission.WithCheck].
func (*Service) ChecksAdmission() {}

// readState reads each operation's edge and count, which are needed for the response. An operation can proceed even if the
// database is down or busy. readState also rejects operations of erased users. If it misses an erasure, the database drops the
// operation later.
func (s *Service) readState(ctx context.Context, c *call, out []likes.Result) {
	limited, cancel := s.within(ctx, s.timing.learn)
	screen := s.screens && c.ops[0].Op != likes.Clear // an unlike nearly always finds its edge
	s.readFor(limited, c, screen, func(*operation) bool { return true })
	if err := admission.Check(ctx); err != nil {
		c.refuse(func(*operation) error { return err }, out)
	}
	s.readPossibleEdges(limited, c)
	cancel()

	c.skipErasedReplays(out)
	overdue := ctx.Err()
	c.refuse(func(o *operation) error {
		switch {
		case o.known.Erased && o.Op != likes.Add:
			return likes.ErasedError(o.Edge.User)
		case o.known.refused:
			return o.known.err
		case overdue != nil: // nothing was appended, regardless of the read's outcome
			return likes.Errorf(likes.ErrUnavailable, "the operation was not taken: %w", overdue)
		}
		return nil
	}, out)
}

// readPossibleEdges reads the edges that the Bloom filter could not rule out. It also rereads the other edges of their
// counters, because operations on one counter need the same snapshot.
func (s *Service) readPossibleEdges(ctx context.Context, c *call) {
	if !slices.ContainsFunc(c.ops, func(o operation) bool { return o.known.mayExist }) {
		return
	}

	counters := map[store.Key]bool{}
	for i := range c.ops {
		if o := &c.ops[i]; o.known.mayExist {
			counters[store.KeyOf(o.Edge)] = true
		}
	}
	s.readFor(ctx, c, false, func(o *operation) bool { return counters[store.KeyOf(o.Edge)] })
}

// skipErasedReplays removes the replays of erased users from the call. As at the other tiers, they get no error.
func (c *call) skipErasedReplays(out []likes.Result) {
	c.ops = slices.DeleteFunc(c.ops, func(o operation) bool {
		skip := o.known.Erased && !o.issued && o.Op != likes.Add
		if skip {
			out[o.at] = likes.Result{Outcome: likes.Superseded, Version: likes.Version{Edge: o.Edge, Clock: o.Fixed}}
		}
		return skip
	})
}

// readFor reads what the wanted operations need. Screened reads never touch the edge store. They have lanes of their
// own, so that a first like does not wait for a repeat.
func (s *Service) readFor(ctx context.Context, c *call, screen bool, wanted func(*operation) bool) {
	c.edges, c.lanes = c.edges[:0], c.lanes[:0]
	c.widths = s.readWidths(c.widths[:0])
	for i := range c.ops {
		if o := &c.ops[i]; wanted(o) {
			e := o.Edge
			if o.Op == likes.Add { // a view or share has no edge
				e.User = 0
			}
			database := s.databaseOf(e.Item)
			lane := database*s.readLanes + s.group(e.Item)%c.widths[database]
			if screen {
				lane += len(s.Databases) * s.readLanes
			}
			c.edges = append(c.edges, e)
			c.lanes = append(c.lanes, lane)
		}
	}
	c.known = size(c.known, len(c.edges))

	if s.skipsRead(c) {
		for i := range c.known {
			c.known[i].Err = errReadSkipped
		}
	} else {
		s.reads.DoWhile(ctx, c.edges, c.lanes, c.known, func() { _ = admission.Check(ctx) }) // readState asks for the result
	}

	answers := c.known
	for i := range c.ops {
		if o := &c.ops[i]; wanted(o) {
			if err := answers[0].Err; err != nil { // an earlier read may have found a recent operation
				o.known = known{recent: o.known.recent, liked: o.known.liked, err: err, refused: errors.Is(err, likes.ErrOverloaded)}
			} else {
				o.known = answers[0].Res
			}
			answers = answers[1:]
		}
	}
}

// readWidths appends the number of read lanes that each database has in use. A read needs no flush, so half of the width is enough.
func (s *Service) readWidths(to []int) []int {
	for i := range s.Databases {
		lanes := s.readLanes
		if width := s.Databases[i].ReadWidth; width != nil {
			lanes = min(lanes, (width.Lanes()+1)/2)
		}
		to = append(to, lanes)
	}
	return to
}

// within returns a context with the given timeout, capped at half of the time that ctx has left. The other half remains
// for later stages.
func (s *Service) within(ctx context.Context, most time.Duration) (context.Context, context.CancelFunc) {
	if until, ok := ctx.Deadline(); ok {
		most = min(most, time.Until(until)/2)
	}
	return context.WithTimeout(ctx, most)
}

// known is the state of an edge and its item before an operation.
type known struct {
	store.EdgeAt
	recent likes.Clock // clock of the newest operation in recents
	liked  bool        // whether the newest operation in recents was a like
	asOf   int64       // time up to which the count is current, in microseconds since 1970
	err    error       // non-nil if the database read failed or was skipped
	// refused means that the read was rejected because of overload.
	refused bool
	// mayExist means that a screened read could not rule the edge out, so its state is still unknown.
	mayExist bool
}

// snapshots holds one read lane's timer and reusable buffers.
type snapshots struct {
	timer    readTimer
	cells    []store.CacheEntry
	parts    []int
	at       []store.EdgeAt
	screened []store.ScreenedEdge
	seen     []freshness
}

// readSnapshots reads the edges and their counts from the database. At the same time it reads the recents: the operations
// that Redis keeps until the database has them. A database outage is not an error, because the operation can still be
// appended.
func (s *Service) readSnapshots(ctx context.Context, lane int, edges []likes.Edge, out []known) error {
	m, n := &s.snapshots[lane], len(edges)
	m.timer.start()
	defer m.timer.stop(n, s.timing.skipAfter)

	m.cells = size(m.cells, n)
	m.parts = size(m.parts, n)
	m.at = size(m.at, n)
	m.seen = size(m.seen, n)
	clear(m.cells)
	clear(m.at)

	var recents sync.WaitGroup
	anyEdge := slices.ContainsFunc(edges, func(e likes.Edge) bool { return e.User != 0 }) // views have no recent state
	if anyEdge && s.CacheBreaker.Up() {
		recents.Go(func() { s.recent(ctx, edges, m.cells) })
	}

	// Each database has readLanes lanes. After them comes a second set of lanes, whose reads ask the Bloom filter.
	database := lane / s.readLanes % len(s.Databases)
	screen := lane >= len(s.Databases)*s.readLanes

	// Capture how far the aggregators have come before the read, so that a count is never taken for newer than it is.
	for i := range edges {
		m.parts[i] = s.partition(edges[i])
		if i > 0 && edges[i].Item == edges[i-1].Item {
			m.seen[i] = m.seen[i-1]
		} else {
			m.seen[i] = s.databaseFreshness(database, s.group(edges[i].Item))
		}
	}

	var err error
	began := time.Now()
	if screen {
		m.screened = size(m.screened, n)
		err = s.screen(ctx, database, edges, m.parts, m.screened)
	} else {
		err = s.edgesAt(ctx, database, edges, m.parts, m.at)
	}
	if width := s.Databases[database].ReadWidth; width != nil && err == nil {
		width.Observe(time.Since(began))
	}
	recents.Wait()

	for i := range out {
		out[i] = known{err: err}
		if err == nil {
			out[i].EdgeAt = m.at[i]
			if screen {
				out[i].EdgeAt = m.screened[i].EdgeAt
				out[i].mayExist = m.screened[i].MayExist
			}
			out[i].asOf = s.asOf(m.seen[i], s.group(edges[i].Item), valueOf(out[i].Count))
		}
		if c := &m.cells[i]; edges[i].User != 0 && c.Err == nil && c.Present {
			out[i].recent = likes.Clock(c.Version)
			out[i].liked = c.N != 0
		}
	}
	return nil
}
