package tiertest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// The numbers of consecutive successful reads and writes that end an outage or the rest after it.
const steadyReads, steadyWrites = 100, 20

// call is how one request of an outage run ended.
type call struct {
	part
	write, stale bool
	// mode is the one that the answer showed; 0 without an answer.
	mode int
	// failure is nil for a read that was answered and a write that was acknowledged.
	failure error
}

// unmet describes the missing evidence that an outage took effect and that the service kept working.
func (o Outage) unmet(calls []call) error {
	modes := map[int]bool{}
	var reads, writes int
	var steady bool
	var last error
	for _, c := range calls {
		modes[c.mode] = true
		switch {
		case c.failure != nil:
			reads, writes, last = 0, 0, c.failure
		case c.stale && !o.Stale:
			reads, writes, last = 0, 0, errors.New("a read was marked stale")
		case c.write:
			writes++
		default:
			reads++
		}
		// Answers from before the outage had shown say nothing about it.
		if slices.ContainsFunc(o.Modes, func(mode int) bool { return mode > 1 && !modes[mode] }) {
			reads, writes = 0, 0
		}
		steady = steady || reads >= steadyReads && writes >= steadyWrites
	}
	for _, mode := range o.Modes {
		if mode > 1 && !modes[mode] {
			return fmt.Errorf("%s: no answer showed mode %d, only %v", o.Name, mode, slices.Sorted(maps.Keys(modes)))
		}
	}
	if !steady {
		return errors.Join(fmt.Errorf("%s: never %d reads and %d writes in a row succeeded", o.Name, steadyReads, steadyWrites), last)
	}
	return nil
}

// violations returns the failed calls that neither the outage nor a machine stall explains.
func (o Outage) violations(calls []call, excused func(part) bool) error {
	var errs []error
	for _, c := range calls {
		switch {
		case excused(c.part):
		case c.failure != nil && !o.Fails:
			errs = append(errs, fmt.Errorf("%s: %w", o.Name, c.failure))
		case c.mode > 1 && !slices.Contains(o.Modes, c.mode) && !slices.Contains(o.May, c.mode):
			errs = append(errs, fmt.Errorf("%s: an answer showed mode %d, want %v", o.Name, c.mode, o.Modes))
		}
	}
	return joinSome(errs)
}
