package bench

import (
	"context"
	"errors"
	"fmt"

	"likectl/benchmarks/result"
)

// Capacity is the result of a search for the highest sustainable rate.
type Capacity struct {
	// Runs are all runs, in the order of their rates; the last one, if Knee is not
	// 0, is at 70 % of the knee.
	Runs []result.Run
	// Knee is the highest rate that met the limits, or 0. Missed is the lowest rate that failed, or 0 if none did.
	Knee, Missed float64
	// Why names the limit that failed at Missed.
	Why string
}

// Search bounds the search for the knee.
type Search struct {
	// From is the first rate to try, and To is the highest.
	From, To float64
	// Precision is the relative error at which the search stops.
	Precision float64
	// Within describes the limit that a run missed, or returns "".
	Within func(*result.Run) string
	// Tried is called after every run.
	Tried func(r *result.Run, missed string)
	// run performs one run. Tests replace it.
	run func(context.Context, Config) (result.Run, error)
}

const (
	// growth is the factor by which the rate rises after each successful run.
	growth = 1.6
	// comfortable is the fraction of the knee at which latencies are reported.
	comfortable = 0.7
	// tries is the number of failed runs after which a rate counts as missed. On a shared machine, one run may be unlucky.
	tries = 2
)

// ErrLimited means that a search ended at the generator's own limit.
var ErrLimited = errors.New("the generator or the machine was the limit, not the server")

// Find searches for the highest sustainable rate (the knee): it doubles the rate, roughly, until a limit is missed,
// and then bisects. A run in which the generator was the limit ends the search with an error, since nothing is known
// about the server.
func Find(ctx context.Context, c Config, s Search) (out Capacity, err error) {
	if s.From <= 0 || s.To < s.From || s.Precision <= 0 || s.Precision >= 1 {
		return out, errors.New("the search needs a first rate above 0, a last one not below it and a precision between 0 and 1")
	}
	if s.run == nil {
		s.run = Run
	}
	try := func(rate float64) (string, error) {
		c := c
		c.Rate = rate
		var missed string
		limited := 0
		for range tries {
			r, err := s.run(ctx, c)
			if err != nil {
				return "", err
			}
			c.Preload, c.cataloged = 0, true // once is enough
			missed = s.Within(&r)
			out.Runs = append(out.Runs, r)
			s.Tried(&r, missed)
			if missed == "" {
				return "", nil
			}
			if r.Limited {
				limited++
			}
		}
		if limited == tries && out.Knee == 0 { // above the knee, an overloaded server starves the generator too
			return "", fmt.Errorf("%w: %s", ErrLimited, missed)
		}
		return missed, nil
	}
	for rate := s.From; ; {
		missed, err := try(rate)
		if err != nil {
			return out, fmt.Errorf("at %.0f a second: %w", rate, err)
		}
		c.Preload, c.cataloged = 0, true
		if missed == "" {
			out.Knee = rate
		} else {
			out.Missed, out.Why = rate, missed
		}
		switch {
		case out.Missed == 0 && rate >= s.To:
			return out, nil
		case out.Missed == 0:
			rate = min(rate*growth, s.To)
		case out.Knee == 0 && rate < s.From/100:
			return out, nil
		case out.Knee == 0:
			rate /= 2
		case (out.Missed-out.Knee)/out.Knee <= s.Precision:
			_, err := try(comfortable * out.Knee)
			return out, err
		default:
			rate = (out.Knee + out.Missed) / 2
		}
	}
}
