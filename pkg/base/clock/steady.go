package clock

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"
)

const (
	// MaxGap is the longest time between two readings of a clock that does not count as a jump.
	MaxGap = 2 * time.Hour
	// Probation is how long a clock must keep running after a jump before it is trusted. It outlasts a weekend.
	Probation = 72 * time.Hour

	saveEvery = 10 * time.Minute
)

// Notes stores short texts by name. A missing note is empty.
type Notes interface {
	Note(ctx context.Context, name string) (string, error)
	SetNote(ctx context.Context, name, text string) error
}

// Steady gives the time to a job that deletes by age. After the clock has jumped ahead, that time stands still for
// the [Probation]. A long stop of the service looks the same, and only delays the deletions. Similar long stops
// in a row are trusted, or a service that runs once a week would never delete anything.
//
// The zero value is ready, and safe for concurrent use.
type Steady struct {
	mu   sync.Mutex
	seen readings
}

// readings holds the last reading of a clock, and its jumps that are not trusted yet. It is stored in [Notes] as JSON.
// Its times are Unix seconds.
type readings struct {
	Last  int64  `json:"last"`
	Jumps []jump `json:"jumps,omitempty"`
	// Pause is the latest jump, even if it is trusted, unless the clock was set back since.
	Pause jump `json:"pause,omitzero"`
}

type jump struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// At returns now, or the time before a jump that is not trusted yet. Each job has its own stored note, because jobs may
// use different clocks.
func (s *Steady) At(ctx context.Context, notes Notes, job string, now time.Time) (time.Time, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if between(s.seen.Last, now.Unix()).Abs() >= saveEvery {
		if err := s.record(ctx, notes, "clock of "+job, now.Unix()); err != nil {
			return time.Time{}, err
		}
	}
	if len(s.seen.Jumps) > 0 {
		return time.Unix(s.seen.Jumps[0].From, 0), nil
	}
	return now, nil
}

// record adds a reading to the stored note with the given name. The caller holds s.mu.
func (s *Steady) record(ctx context.Context, notes Notes, name string, now int64) error {
	text, err := notes.Note(ctx, name)
	if err != nil {
		return err
	}
	seen := readings{Last: now}
	_ = json.Unmarshal([]byte(text), &seen) // there is no note before the first reading
	seen.add(now)
	data, err := json.Marshal(seen)
	if err != nil {
		return err
	}
	if err := notes.SetNote(ctx, name, string(data)); err != nil {
		return err
	}
	s.seen = seen
	return nil
}

// add drops the jumps that are undone or past their probation, and records a new jump if now is one.
func (r *readings) add(now int64) {
	r.Jumps = slices.DeleteFunc(r.Jumps, func(j jump) bool {
		undone := between(j.From, now) <= MaxGap
		return undone || between(j.To, r.Last) >= Probation
	})
	for i := range r.Jumps { // the clock may have been set back only part of the way
		r.Jumps[i].To = min(r.Jumps[i].To, now)
	}

	switch latest := (jump{From: r.Last, To: now}); {
	case latest.length() < -MaxGap: // the clock was corrected, so the jump before was no pause
		r.Pause = jump{}
	case latest.length() > MaxGap:
		r.Jumps = append(r.Jumps, latest)
		if latest.repeats(r.Pause) {
			r.Jumps = nil
		}
		r.Pause = latest
	}
	r.Last = now
}

func (j jump) length() time.Duration { return between(j.From, j.To) }

// repeats reports whether two jumps are the pauses of a service that runs now and then, such as once a week. They are of
// similar length, close together, and together outlast the [Probation].
func (j jump) repeats(earlier jump) bool {
	shorter := min(j.length(), earlier.length())
	longer := max(j.length(), earlier.length())
	return shorter >= Probation/2 && longer/2 <= shorter && between(earlier.To, j.From).Abs() < Probation
}

func between(from, to int64) time.Duration { return time.Unix(to, 0).Sub(time.Unix(from, 0)) }
