package bench

import (
	"context"
	"slices"
	"time"
)

// FindQuickly is a rough [Find] for a server of unknown speed. It begins with a run at no set rate, which warms the server up
// and replaces s.From and s.To. It then tries at least one rate, and starts no further run after the deadline.
func FindQuickly(ctx context.Context, c Config, s Search, deadline time.Time) (Capacity, error) {
	if s.run == nil {
		s.run = Run
	}

	first := c
	first.Rate = 0
	first.Warmup = c.Duration
	peak, err := s.run(ctx, first)
	if err != nil {
		return Capacity{}, err
	}
	s.Tried(&peak)
	c.loaded = true
	c.Seed++

	const (
		// usualKnee is the share of the peak at which a server that shares its cores with the generator nears its limits.
		usualKnee = 0.4
		// minFrom keeps a stall in the first run from spoiling the search.
		minFrom = 100
	)
	s.From = max(minFrom, usualKnee*peak.Achieved)
	s.To = 100 * s.From
	s.deadline = deadline
	found, err := Find(ctx, c, s)
	if err != nil {
		return Capacity{}, err
	}

	peak.Search = found.Runs[0].Search
	found.Runs = slices.Insert(found.Runs, 0, peak)
	return found, nil
}

func (s Search) quick() bool { return !s.deadline.IsZero() }

func (s Search) overdue() bool { return s.quick() && time.Now().After(s.deadline) }
