package pace

import (
	"context"
	"time"

	"likectl/pkg/base/retry"
)

// Share is a time budget: it limits work to a part of the time. A limit on rows per second cannot protect a database,
// because a row on disk costs a thousand times as much as one in memory. A Share is not safe for concurrent use.
type Share struct {
	// OneIn is the inverse of the share: with 100, a step is followed by a rest that is 99 times as long.
	OneIn int
	// Burst is how much work needs no rest after an idle time.
	Burst time.Duration

	restedAt time.Time
}

// Charge records a step that has just ended.
func (s *Share) Charge(took time.Duration) {
	earliest := time.Now().Add(-took - time.Duration(s.OneIn)*s.Burst)
	if s.restedAt.Before(earliest) {
		s.restedAt = earliest
	}
	s.restedAt = s.restedAt.Add(time.Duration(s.OneIn) * took)
}

// Time runs a step and charges it. It does not rest.
func (s *Share) Time(step func() error) error {
	began := time.Now()
	err := step()
	s.Charge(time.Since(began))
	return err
}

// Do rests, and then runs a step and charges it.
func (s *Share) Do(ctx context.Context, step func() error) error {
	if err := s.Rest(ctx); err != nil {
		return err
	}
	return s.Time(step)
}

// Owed returns the rest that is due before the next step.
func (s *Share) Owed() time.Duration { return max(0, time.Until(s.restedAt)) }

// Rest sleeps until the next step may begin. If ctx ends first, it returns the context's error.
func (s *Share) Rest(ctx context.Context) error { return retry.Sleep(ctx, s.Owed()) }

// Fit returns the size of a step that should last for the target, given the last step. It at most doubles the size, because
// the next rows may be on disk.
func Fit(size int, took, target time.Duration) int {
	fit := float64(size) * float64(target) / float64(max(took, time.Microsecond))
	return max(1, int(min(fit, 2*float64(size))))
}
