// Package fold reduces a batch of mutations to one write per edge, and maps the
// store's results back to the mutations.
//
// This reduction, called folding, is required because one SQL statement cannot modify a row twice. Callers cannot
// observe it: the outcomes, the counts and the final state of each edge are the same as if the mutations had run one
// by one, in order. A mutation that has arrived well before an earlier one of its edge changes nothing.
package fold

import (
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Folder merges a batch of mutations into one write per edge. It reuses its memory from
// batch to batch. It is not safe for concurrent use, so each write lane has its own Folder.
type Folder struct {
	order  []int32 // indexes of the mutations, sorted by edge and then by index
	edgeOf []int32 // for each mutation, its index in writes
	itemOf []int32 // for each write, the index of its item

	arrived   []time.Time // for each write, the arrival of its latest mutation
	overtaken []bool      // for each mutation, whether it arrived well before one that precedes it in the batch

	writes  []store.Write
	written []store.Written
	state   []bool  // for each write, whether the edge is liked so far
	running []int64 // for each item, its count so far
	version []likes.CountVersion
}

// Issue merges new mutations, which have no timestamps yet, into one write per edge. It calls the clock function
// once per edge to get a timestamp, which it sets back to the arrival of the edge's last mutation. If necessary, it raises
// that timestamp so that it exceeds m.After for every mutation m of the edge.
func (f *Folder) Issue(ms []likes.Mutation, clock func() likes.Clock) []store.Write {
	f.group(ms)
	f.stamp(ms, clock)
	for i := range ms {
		if f.overtaken[i] {
			continue
		}
		m, w := &ms[i], &f.writes[f.edgeOf[i]]
		w.Clock = max(w.Clock, m.After.Next())
		liked := m.Op == likes.Set
		if !liked {
			w.LikedAt = m.LikedAt
		} else if !w.Liked {
			w.LikedAt = likeTime(m.LikedAt, w.Clock)
		}
		w.Restarted = w.Restarted || !liked
		w.Liked = liked
	}
	return f.writes
}

// stamp gives each write the timestamp of its last arrival, and finds the mutations that were overtaken on their way.
func (f *Folder) stamp(ms []likes.Mutation, clock func() likes.Clock) {
	margin := time.Duration(likes.ArrivalMargin.Micros()) * time.Microsecond
	f.overtaken = slices.Grow(f.overtaken[:0], len(ms))[:len(ms)]
	f.arrived = slices.Grow(f.arrived[:0], len(f.writes))[:len(f.writes)]
	clear(f.arrived)

	for i := range ms {
		m, w := &ms[i], f.edgeOf[i]
		f.overtaken[i] = !m.Arrived.IsZero() && f.arrived[w].Sub(m.Arrived) > margin
		if m.Arrived.IsZero() || m.Arrived.After(f.arrived[w]) {
			f.arrived[w] = m.Arrived
			f.writes[w].Delay = m.Delay()
		}
	}
	for w := range f.writes {
		f.writes[w].Clock = clock().Back(f.writes[w].Delay)
	}
}

// Replay merges mutations that already have timestamps into one write per edge. The newest mutation
// wins. If a like and an unlike have the same timestamp, the unlike wins; see [likes.Register.Replay].
func (f *Folder) Replay(ms []likes.Mutation) []store.Write {
	f.group(ms)
	for i := range ms {
		m, w := &ms[i], &f.writes[f.edgeOf[i]]
		if !newer(m, w) {
			continue
		}
		w.Clock, w.Liked, w.LikedAt, w.Cause = m.Fixed, m.Op == likes.Set, likeTime(m.LikedAt, m.Fixed), m.Cause
	}
	return f.writes
}

// likeTime returns the time to store for a like. It truncates the given time to microseconds, which is the precision of
// the stores. If the given time is zero, it uses the operation's timestamp instead.
func likeTime(at time.Time, clock likes.Clock) time.Time {
	if at.IsZero() {
		return clock.Time()
	}
	return at.Truncate(time.Microsecond).UTC()
}

func newer(m *likes.Mutation, w *store.Write) bool {
	return m.Fixed > w.Clock || m.Fixed == w.Clock && w.Liked && m.Op == likes.Clear
}

// Written returns a buffer for the store's results. It has one element for each
// write that the last call to Issue or Replay returned.
func (f *Folder) Written() []store.Written {
	f.written = slices.Grow(f.written[:0], len(f.writes))[:len(f.writes)]
	clear(f.written)
	return f.written
}

// group fills f.writes with one write for each distinct edge in the batch, sorted by edge.
func (f *Folder) group(ms []likes.Mutation) {
	f.order = slices.Grow(f.order[:0], len(ms))[:len(ms)]
	for i := range f.order {
		f.order[i] = int32(i)
	}
	slices.SortFunc(f.order, func(a, b int32) int {
		if c := ms[a].Edge.Compare(ms[b].Edge); c != 0 {
			return c
		}
		return int(a - b)
	})
	f.edgeOf = slices.Grow(f.edgeOf[:0], len(ms))[:len(ms)]
	f.writes, f.itemOf = f.writes[:0], f.itemOf[:0]
	items := int32(-1)
	for k, i := range f.order {
		e := ms[i].Edge
		if k == 0 || ms[f.order[k-1]].Edge != e {
			if k == 0 || !sameCounter(f.writes[len(f.writes)-1].Edge, e) {
				items++
			}
			f.writes = append(f.writes, store.Write{Edge: e})
			f.itemOf = append(f.itemOf, items)
		}
		f.edgeOf[i] = int32(len(f.writes) - 1)
	}
	f.running = slices.Grow(f.running[:0], int(items)+1)[:items+1]
	f.version = slices.Grow(f.version[:0], int(items)+1)[:items+1]
}

func sameCounter(a, b likes.Edge) bool { return a.Counter == b.Counter && a.Item == b.Item }

// Issued computes the result of each mutation that was passed to [Folder.Issue], from the store's results.
//
// The store returns only each item's count after the whole batch. Issued subtracts the batch's changes and reapplies
// them in order, so that each result has the count just after its mutation. These intermediate counts were never
// stored and have no versions of their own. They get the version of the final count.
//
// A mutation by an erased user gets ErrErased and is not counted. A result with the outcome Accepted has no count.
func (f *Folder) Issued(ms []likes.Mutation, written []store.Written, asOf time.Time, out []likes.Result) {
	f.state = slices.Grow(f.state[:0], len(f.writes))[:len(f.writes)]
	for w := range f.writes {
		if !stored(&written[w]) {
			continue
		}
		f.running[f.itemOf[w]] = written[w].Count
		f.version[f.itemOf[w]] = written[w].Version
		f.state[w] = written[w].Was
	}
	for w := range f.writes {
		if stored(&written[w]) && !written[w].Superseded {
			f.running[f.itemOf[w]] -= step(f.writes[w].Liked, written[w].Was)
		}
	}
	for i := range ms {
		w := f.edgeOf[i]
		if written[w].Erased {
			out[i] = likes.Result{Err: likes.ErasedError(ms[i].Edge.User)}
			continue
		}
		if written[w].Accepted {
			out[i] = accepted(ms[i].Edge, written[w].Clock)
			continue
		}
		if written[w].Err != nil {
			out[i] = likes.Result{Err: written[w].Err}
			continue
		}
		item := f.itemOf[w]
		liked := ms[i].Op == likes.Set
		outcome := likes.Unchanged
		switch {
		case liked == f.state[w]:
		case f.overtaken[i] || written[w].Superseded:
			outcome = likes.Superseded
		default:
			outcome = likes.Changed
			f.running[item] += step(liked, f.state[w])
			f.state[w] = liked
		}
		version := f.version[item]
		out[i] = likes.Result{
			Outcome: outcome,
			Version: likes.Version{Edge: ms[i].Edge, Epoch: version.Epoch, Clock: written[w].Clock},
			Count:   likes.Count{N: f.running[item], Version: version, AsOf: asOf, Source: likes.FromStore},
		}
	}
}

// stored reports whether a write was applied to the store.
func stored(w *store.Written) bool { return !w.Erased && !w.Accepted && w.Err == nil }

// accepted returns the result of a mutation that is durable but not yet
// applied, so its effect is unknown.
func accepted(edge likes.Edge, clock likes.Clock) likes.Result {
	return likes.Result{Outcome: likes.Accepted, Version: likes.Version{Edge: edge, Clock: clock}}
}

// step returns how the count changes (-1, 0 or 1), given an edge's new and previous state.
func step(liked, was bool) int64 {
	switch {
	case liked == was:
		return 0
	case liked:
		return 1
	default:
		return -1
	}
}

// Replayed computes the result of each mutation that was passed to [Folder.Replay].
// Only the newest mutation of each edge can have been applied. Older mutations get
// the outcome Superseded, as do all mutations by an erased user.
func (f *Folder) Replayed(ms []likes.Mutation, written []store.Written, out []likes.Result) {
	for i := range ms {
		w := f.edgeOf[i]
		write, answer := &f.writes[w], &written[w]
		liked := ms[i].Op == likes.Set
		if answer.Accepted {
			out[i] = accepted(ms[i].Edge, ms[i].Fixed)
			continue
		}
		if answer.Err != nil {
			out[i] = likes.Result{Err: answer.Err}
			continue
		}
		outcome := likes.Superseded
		if answer.Applied && ms[i].Fixed == write.Clock && liked == write.Liked {
			outcome = likes.Unchanged
			if answer.Was != liked {
				outcome = likes.Changed
				answer.Was = liked // a later duplicate changes nothing
			}
		}
		out[i] = likes.Result{Outcome: outcome, Version: likes.Version{Edge: ms[i].Edge, Clock: ms[i].Fixed}}
	}
}
