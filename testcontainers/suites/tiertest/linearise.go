package tiertest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"likectl/pkg/likes"
)

// CheckEdges returns an error unless every edge is a linearisable register that begins as not liked: each certain
// write takes effect once between its call and its return, each uncertain one at most once, and memberships and exact
// outcomes show the state of their instant. The last acknowledged operation thus wins, since the reads after it must
// show it.
//
// With a staleness a membership may be from up to that much before its call, in any order with others: each is then
// checked against the edge's possible states, and only writes are linearised. Including such reads would make the
// search too slow.
func CheckEdges(events []Event, staleness time.Duration) error {
	var errs []error
	for g, es := range byEdge(events) {
		// Results flagged as stale impose no order.
		es = slices.DeleteFunc(es, func(e Event) bool { return e.Kind == KindHas && e.Stale })
		if staleness > 0 {
			writes := slices.DeleteFunc(slices.Clone(es), func(e Event) bool { return !e.write() })
			errs = append(errs, checkStaleReads(g, writes, es, staleness)...)
			es = writes
		}
		ops := make([]porcupine.Operation, len(es))
		for i, e := range es {
			ops[i] = porcupine.Operation{ClientId: e.Client, Input: e, Call: e.Call, Return: e.Return}
		}
		// Valid histories are checked quickly. The timeout is for invalid ones.
		switch porcupine.CheckOperationsTimeout(registerModel(), ops, time.Minute) {
		case porcupine.Ok:
		case porcupine.Illegal:
			errs = append(errs, fmt.Errorf("%v is not linearisable:\n%s", g, describe(es)))
		case porcupine.Unknown:
			errs = append(errs, fmt.Errorf("%v: not decided within a minute over %d operations", g, len(es)))
		}
	}
	return errors.Join(errs...)
}

// checkStaleReads returns the memberships that were never true within their staleness bound. It is [CheckCounts] for a
// single edge.
func checkStaleReads(g likes.Edge, writes, events []Event, staleness time.Duration) (errs []error) {
	b := newBounds(stepsOf(writes))
	for _, e := range events {
		if e.Kind != KindHas {
			continue
		}
		low, top := b.within(e.since(staleness), e.Return)
		if e.Liked && top < 1 || !e.Liked && low > 0 {
			errs = append(errs, fmt.Errorf("%v: client %d read liked = %v from %v to %v, when it cannot have been so:\n%s",
				g, e.Client, e.Liked, time.Duration(e.Call), time.Duration(e.Return), describe(events)))
		}
	}
	return errs
}

// registerModel is the state of one edge: liked or not.
func registerModel() porcupine.Model {
	model := porcupine.NondeterministicModel{
		Init: func() []any { return []any{false} },
		Step: func(state, input, _ any) []any {
			liked, _ := state.(bool)
			e, _ := input.(Event)
			next := e.Kind == KindLike
			switch {
			case e.Kind == KindHas && e.Liked != liked:
				return nil
			case e.Kind == KindHas:
				return []any{liked}
			case e.Uncertain && next != liked:
				return []any{liked, next}
			case e.Exact && e.Changed != (next != liked):
				return nil
			default:
				return []any{next}
			}
		},
	}
	return model.ToModel()
}

// describe shows the end of an edge's history, where the contradiction mostly is.
func describe(es []Event) string {
	const shown = 40
	es = slices.Clone(es)
	slices.SortFunc(es, byCall)
	var b strings.Builder
	if len(es) > shown {
		fmt.Fprintf(&b, "  … %d before\n", len(es)-shown)
		es = es[len(es)-shown:]
	}
	for _, e := range es {
		end := time.Duration(e.Return).String()
		if e.Return == open {
			end = "open"
		}
		fmt.Fprintf(&b, "  %v to %s client %d %s", time.Duration(e.Call), end, e.Client, e.Kind)
		switch {
		case e.Uncertain:
			b.WriteString(" uncertain")
		case e.Accepted:
			b.WriteString(" accepted")
		case e.Kind == KindHas:
			fmt.Fprintf(&b, " = %v", e.Liked)
		case e.Exact:
			fmt.Fprintf(&b, " changed %v", e.Changed)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// onItsWay is how long a killed instance's write can still start: the default write.timeout.
const onItsWay = 5 * time.Second

// CheckLast returns the single-writer edges whose state matches neither the last acknowledged operation nor an
// uncertain one that could have followed it. [CheckEdges] covers edges with several writers.
func CheckLast(events []Event, state map[likes.Edge]bool) map[likes.Edge]error {
	lost := map[likes.Edge]error{}
	for g, es := range byEdge(events) {
		es = slices.DeleteFunc(es, func(e Event) bool { return !e.write() })
		if len(es) == 0 || slices.ContainsFunc(es, func(e Event) bool { return e.Client != es[0].Client }) {
			continue
		}
		last := Event{Kind: KindUnlike}
		for _, e := range es {
			if !e.Uncertain {
				last = e
			}
		}
		possible := map[bool]bool{last.Kind == KindLike: true}
		for _, e := range es {
			if e.Uncertain && min(e.Return, e.Call+int64(onItsWay)) >= last.Call {
				possible[e.Kind == KindLike] = true
			}
		}
		if liked, ok := state[g]; ok && !possible[liked] {
			lost[g] = fmt.Errorf("an acknowledged operation on %v is lost: liked is %v after\n%s", g, liked, describe(es))
		}
	}
	return lost
}
