package result

import (
	"fmt"
	"slices"
	"strings"
)

// Punctual is the generator's delay, in milliseconds, up to which it counts as on time.
const Punctual = 1.0

// lateReason begins the entry of [Run.Invalid] for a late generator, also in the files of earlier releases.
const lateReason = "the generator itself was late"

// RanLate reports whether the generator's own delay shows in the latencies.
func (r *Run) RanLate() bool { return r.Wanted > 0 && r.Late.P99 > Punctual }

// Judge sets the run's limits, and makes the run invalid if the generator's delay decided whether it met them. The delay
// only adds to a latency, so a limit that is met despite it is met. One that is missed by more than the delay is missed.
func (r *Run) Judge(limits []Limit) {
	r.Limits = limits
	r.Invalid = slices.DeleteFunc(slices.Clone(r.Invalid), func(reason string) bool { return strings.HasPrefix(reason, lateReason) })
	missed := r.missedLimits()
	r.Limited = len(missed) > 0 && !slices.ContainsFunc(missed, r.missedByServer)
	if r.Limited {
		delay := r.Late.at(missed[0].Measure)
		r.Invalid = append(r.Invalid, fmt.Sprintf("%s by %s ms, enough to miss the limit", lateReason, Number(delay)))
	}
}

// missedByServer reports whether a missed limit would also have been missed with a punctual generator.
func (r *Run) missedByServer(l Limit) bool {
	value, measured := l.Value(r)
	delay := r.Late.at(l.Measure)
	return !measured || delay <= Punctual || !l.allows(value-delay)
}

func (r *Run) missedLimits() []Limit {
	return slices.DeleteFunc(slices.Clone(r.Limits), func(l Limit) bool { return l.MetBy(r) })
}

// Misses describes each limit that the run missed.
func (r *Run) Misses() (misses []string) {
	for _, l := range r.missedLimits() {
		misses = append(misses, l.missedBy(r))
	}
	return misses
}

// Held reports whether the run is valid and met its limits.
func (r *Run) Held() bool { return r.Valid() && len(r.missedLimits()) == 0 }

// Why describes why the run did not hold, or is "" if it did.
func (r *Run) Why() string { return strings.Join(append(r.Misses(), r.Invalid...), "; ") }

// Outcome names the result of a run in a word or two.
func (r *Run) Outcome() string {
	switch {
	case r.Held():
		return "held"
	case r.WrongCounts() > 0:
		return "wrong counts"
	case r.Interrupted:
		return "interrupted"
	case r.onlyLate():
		return "generator late"
	case !r.Valid() && r.Failed() > 0:
		return "failures"
	case len(r.Kinds) > 0 && !r.Valid(), slices.ContainsFunc(r.Limits, func(l Limit) bool { return l.Share(r) > 1 }):
		return "too slow"
	case len(r.Kinds) == 0, slices.ContainsFunc(r.Limits, r.lacksKind):
		return "too few requests"
	default:
		return "missed"
	}
}

func (r *Run) lacksKind(l Limit) bool {
	_, sent := r.Kind(l.Kind)
	return !sent
}

// onlyLate reports whether nothing but the generator's delay speaks against the run.
func (r *Run) onlyLate() bool { return r.Limited && len(r.Invalid) == 1 }

// WrongCounts returns the number of counts that the check found wrong.
func (r *Run) WrongCounts() int64 {
	if r.Check == nil {
		return 0
	}
	return r.Check.Different
}

// Failed returns the number of unsuccessful requests of all kinds.
func (r *Run) Failed() (n int64) {
	for _, k := range r.Kinds {
		n += k.Failed()
	}
	return n
}
