package tiertest

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"sort"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store/sharding/shard"
)

// CheckCounts checks that every observed count was possible at some time between its call, minus the staleness, and
// its return. It takes O(n log n).
//
// An edge may be in an operation's state from that call until a later, certain operation has returned. At any time, an
// edge is thus certainly liked, certainly not liked, or either, which bounds the item's count. Both bounds move by one
// at a time, so checking their extremes over the interval is enough.
//
// With stripes a count is a sum, and each stripe may be from a different time in the interval.
func CheckCounts(events []Event, staleness time.Duration) error {
	type target struct {
		counter likes.Counter
		item    likes.Item
	}
	writes, reads := map[target]map[likes.Edge][]Event{}, map[target][]Event{}
	for _, e := range events {
		t := target{e.Edge.Counter, e.Edge.Item}
		switch {
		case e.Kind == KindCount:
			reads[t] = append(reads[t], e)
		case e.write():
			if writes[t] == nil {
				writes[t] = map[likes.Edge][]Event{}
			}
			writes[t][e.Edge] = append(writes[t][e.Edge], e)
		}
	}
	var errs []error
	for t, rs := range reads {
		stripes := boundsByStripe(writes[t])
		for _, r := range rs {
			lo, hi := min(r.Own, 0), max(r.Own, 0)
			for _, b := range stripes {
				low, top := b.within(r.since(staleness), r.Return)
				lo, hi = lo+low, hi+top
			}
			if r.N < 0 || r.N < lo || r.N > hi {
				errs = append(errs, fmt.Errorf("%v item %d:%d: client %d read %d from %v to %v, when only %d to %d can have been true",
					t.counter, t.item.Type, t.item.ID, r.Client, r.N, time.Duration(r.Call), time.Duration(r.Return), max(lo, 0), hi))
			}
		}
	}
	return joinSome(errs)
}

// since returns the earliest time that a read's result may date from.
func (e Event) since(staleness time.Duration) int64 {
	if e.Stale {
		return math.MinInt64
	}
	return e.Call - int64(staleness+e.Late)
}

// Staleness returns the smallest bound, in whole milliseconds and at most limit, with which [CheckCounts] passes. It
// ignores results flagged as stale.
func Staleness(events []Event, limit time.Duration) time.Duration {
	events = slices.DeleteFunc(slices.Clone(events), func(e Event) bool { return e.Kind == KindCount && e.Stale })
	steps := int(limit / time.Millisecond)
	n := sort.Search(steps, func(ms int) bool { return CheckCounts(events, time.Duration(ms)*time.Millisecond) == nil })
	return time.Duration(n) * time.Millisecond
}

// joinSome joins the first few errors, to keep a report short.
func joinSome(errs []error) error {
	const shown = 10
	if len(errs) > shown {
		errs = append(errs[:shown:shown], fmt.Errorf("and %d more", len(errs)-shown))
	}
	return errors.Join(errs...)
}

// bounds are the least and the greatest possible count over time, as steps.
type bounds struct {
	at         []int64 // instants at which a step happens, ascending
	lows, tops extremes
}

type step struct {
	at       int64
	low, top int64
}

// inStripes assigns each event its stripe.
func inStripes(events []Event, stripes int) []Event {
	for i := range events {
		events[i].Stripe = shard.Stripe(events[i].Edge.User, max(1, stripes))
	}
	return events
}

func boundsByStripe(writes map[likes.Edge][]Event) (all []bounds) {
	steps := map[int][]step{}
	for _, es := range writes {
		steps[es[0].Stripe] = append(steps[es[0].Stripe], stepsOf(es)...)
	}
	for _, of := range steps {
		all = append(all, newBounds(of))
	}
	return all
}

func newBounds(steps []step) bounds {
	steps = append([]step{{at: math.MinInt64}}, steps...) // nobody likes it
	// At one instant bounds first widen, then narrow: calls are closed intervals.
	slices.SortStableFunc(steps, func(a, b step) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.low-a.top, b.low-b.top))
	})
	b := bounds{at: make([]int64, len(steps))}
	low, top := make([]int64, len(steps)), make([]int64, len(steps))
	var l, t int64
	for i, s := range steps {
		l, t = l+s.low, t+s.top
		b.at[i], low[i], top[i] = s.at, -l, t
	}
	b.lows, b.tops = newExtremes(low), newExtremes(top)
	return b
}

// within returns the least lower and the greatest upper bound from one instant
// to another.
func (b bounds) within(from, to int64) (low, top int64) {
	past := func(t int64) int { return sort.Search(len(b.at), func(i int) bool { return b.at[i] > t }) }
	i, j := past(from)-1, past(to) // from the step that is in force at the beginning
	return -b.lows.max(i, j), b.tops.max(i, j)
}

// stepsOf returns how one edge moves the bounds of its item.
func stepsOf(es []Event) []step {
	liked, not := span{}, span{}
	certain := slices.DeleteFunc(slices.Clone(es), func(e Event) bool { return e.Uncertain })
	slices.SortFunc(certain, byCall)
	earliest := make([]int64, len(certain)+1) // the first return among certain[i:]
	earliest[len(certain)] = open
	for i := len(certain) - 1; i >= 0; i-- {
		earliest[i] = min(certain[i].Return, earliest[i+1])
	}
	// until gives the time by which an operation has certainly been overridden.
	until := func(returned int64) int64 {
		return earliest[sort.Search(len(certain), func(i int) bool { return certain[i].Call > returned })]
	}
	not.add(math.MinInt64, until(math.MinInt64))
	for _, e := range es {
		if e.Kind == KindLike {
			liked.add(e.Call, until(e.Return))
		} else {
			not.add(e.Call, until(e.Return))
		}
	}
	var steps []step
	for _, p := range liked.union() { // liked is possible: the upper bound is one more
		steps = append(steps, step{at: p.from, top: 1})
		if p.to != open {
			steps = append(steps, step{at: after(p.to), top: -1})
		}
	}
	for _, p := range not.union() { // not liked is possible: the lower bound is one less
		if p.from != math.MinInt64 {
			steps = append(steps, step{at: p.from, low: -1})
		}
		if p.to != open {
			steps = append(steps, step{at: after(p.to), low: 1})
		}
	}
	return steps
}

// after is the first instant past a closed interval.
func after(t int64) int64 { return t + 1 }

// span is a set of closed intervals.
type span struct{ parts []part }

type part struct{ from, to int64 }

func (s *span) add(from, to int64) { s.parts = append(s.parts, part{from, to}) }

// union returns the set as intervals that do not touch.
func (s *span) union() []part {
	slices.SortFunc(s.parts, func(a, b part) int { return cmp.Compare(a.from, b.from) })
	var out []part
	for _, p := range s.parts {
		if n := len(out); n > 0 && (out[n-1].to == open || p.from <= after(out[n-1].to)) {
			out[n-1].to = max(out[n-1].to, p.to)
			continue
		}
		out = append(out, p)
	}
	return out
}

// extremes answers the maximum of any range from tables of powers of two.
type extremes [][]int64

func newExtremes(v []int64) extremes {
	x := extremes{v}
	for w := 1; 2*w <= len(v); w *= 2 {
		last := x[len(x)-1]
		next := make([]int64, len(v)-2*w+1)
		for i := range next {
			next[i] = max(last[i], last[i+w])
		}
		x = append(x, next)
	}
	return x
}

// max returns the maximum of v[i:j], i < j.
func (x extremes) max(i, j int) int64 {
	k := bits.Len(uint(j-i)) - 1
	return max(x[k][i], x[k][j-1<<k])
}
