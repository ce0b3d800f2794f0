package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/benchmarks/result"
)

// Capacity is the result of a search for the highest sustainable rate.
type Capacity struct {
	// Runs holds all runs in chronological order. If the search found both a rate that passed and a rate that failed,
	// it ends with an extra run at 70% of the highest passing rate, except in [FindQuickly].
	Runs []result.Run `json:"runs"`
	// Knee is the highest rate that stayed within the limits, and Missed is the lowest rate that exceeded them. Each
	// is 0 if the search found no such rate.
	Knee   float64 `json:"knee"`
	Missed float64 `json:"missed"`
	// Why describes the limit that was exceeded at the rate in Missed.
	Why string `json:"why"`
}

// Search configures the search for the highest sustainable rate.
type Search struct {
	// From is the first rate to try, and To is the highest.
	From, To float64
	// Precision is the relative error at which the search stops.
	Precision float64
	// Tried is called after every run.
	Tried func(*result.Run)
	// deadline is set by [FindQuickly].
	deadline time.Time
	// run performs one run. Tests replace it.
	run func(context.Context, Config) (result.Run, error)
}

const (
	// growth is the factor by which the rate rises after each successful run.
	growth = 1.6
	// tries is how many runs must fail before a rate is considered too high. On a shared machine, one run may fail by
	// chance.
	tries = 2
)

// ErrLimited means that a search stopped because the load generator or the machine was the bottleneck.
var ErrLimited = errors.New("the generator or the machine was the limit, not the server")

// Find searches for the highest sustainable rate. It raises the rate until a run exceeds one of c.Limits, and then bisects.
// With an error, it returns the runs that it has completed.
//
// Find returns ErrLimited if the load generator's delay fails the first rate. In that case the results
// show the capacity of the generator and not that of the server.
func Find(ctx context.Context, c Config, s Search) (out Capacity, err error) {
	if s.From <= 0 || s.To < s.From || s.Precision <= 0 || s.Precision >= 1 {
		return out, errors.New("the search needs a first rate above 0, a last one not below it and a precision between 0 and 1")
	}
	if s.run == nil {
		s.run = Run
	}

	began := time.Now().UTC()
	// try runs a rate until it holds, or the tries are used up. It returns why the last run failed, or "" if it held.
	try := func(rate float64) (string, error) {
		c.Rate = rate
		var missed string
		limited := 0
		for range tries {
			r, err := s.run(ctx, c)
			if err != nil {
				return "", err
			}
			c.loaded = true
			c.Seed++ // the same seed would repeat the likes of this run, which is cheaper than adding them
			r.Search = began
			missed = r.Why()
			out.Runs = append(out.Runs, r)
			s.Tried(&r)
			if missed == "" || s.overdue() {
				return missed, nil
			}
			if r.Limited {
				limited++
			}
		}

		// Blame the load generator only if no run has succeeded yet. If it falls behind only at higher rates, the
		// likely cause is an overloaded server that leaves it too little CPU time. A quick search begins at a high rate.
		if limited == tries && out.Knee == 0 && !s.quick() {
			return "", fmt.Errorf("%w:\n%s", ErrLimited, missed)
		}
		return missed, nil
	}

	for rate := s.From; ; {
		missed, err := try(rate)
		if err != nil {
			return out, fmt.Errorf("at %.0f a second: %w", rate, err)
		}
		if missed == "" {
			out.Knee = rate
		} else {
			out.Missed, out.Why = rate, missed
		}

		switch {
		case s.overdue(), out.Missed == 0 && rate >= s.To:
			return out, nil
		case out.Missed == 0:
			rate = min(rate*growth, s.To)
		case out.Knee == 0 && rate < s.From/100:
			return out, nil
		case out.Knee == 0:
			rate /= 2
		case (out.Missed-out.Knee)/out.Knee <= s.Precision:
			if !s.quick() { // a quick search is too rough to plan by
				_, err = try(result.OperatingLoad * out.Knee)
			}
			return out, err
		default:
			rate = (out.Knee + out.Missed) / 2
		}
	}
}
