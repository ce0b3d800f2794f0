// Package forecast estimates how long a scan will take, and refuses a scan that would outlast a retention on which it
// depends. The estimate is the expected number of rows, taken from statistics, divided by the rate measured so far.
package forecast

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

// A rate is trusted once it has been measured over minRows, and for minTime or a tenth of the limit.
const (
	minRows = 10_000
	minTime = 10 * time.Second
)

// ErrTooSlow is wrapped by the refusal of a scan.
var ErrTooSlow = errors.New("it cannot finish in time")

// Limit is the time within which a scan must finish. The zero value is no limit.
type Limit struct {
	Time time.Duration
	// Name says what sets the limit, and Advice what to do if the scan is refused.
	Name, Advice string
}

// Scan follows one scan. It is safe for concurrent use.
type Scan struct {
	// Limit must not change once the scan has begun.
	Limit Limit

	mu          sync.Mutex
	done, total int64
	// The rate leaves out the first page, which may have waited for a connection or a lock.
	began     time.Time
	firstPage int64
}

// Expect sets the approximate number of rows. Without one, nothing is estimated or refused.
func (s *Scan) Expect(rows int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total = rows
}

// Add counts a page of rows. It returns [ErrTooSlow] if the whole scan would take longer than its limit.
func (s *Scan) Add(rows int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.done += int64(rows)
	if s.began.IsZero() {
		s.began, s.firstPage = time.Now(), s.done
	}
	elapsed := time.Since(s.began)
	trusted := s.done-s.firstPage >= minRows && elapsed >= min(minTime, s.Limit.Time/10)
	if !trusted || s.Limit.Time <= 0 || s.total <= s.done {
		return nil
	}
	whole := elapsed + s.left()
	if whole <= s.Limit.Time {
		return nil
	}
	return fmt.Errorf("%w: about %d rows would take about %s, and %s is %s; %s",
		ErrTooSlow, s.total, Text(whole), s.Limit.Name, Text(s.Limit.Time), s.Limit.Advice)
}

// Rows returns the numbers of rows counted and expected.
func (s *Scan) Rows() (done, total int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.done, s.total
}

// Left returns the estimated time until the scan ends, or 0 if it is unknown.
func (s *Scan) Left() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.left()
}

func (s *Scan) left() time.Duration {
	const longest = 100 * 365 * 24 * time.Hour // keeps sums of durations from overflowing
	measured := s.done - s.firstPage
	if measured == 0 || s.total <= s.done {
		return 0
	}
	perRow := float64(time.Since(s.began)) / float64(measured)
	return time.Duration(min(perRow*float64(s.total-s.done), float64(longest)))
}

// Text formats an estimated time.
func Text(d time.Duration) string {
	switch {
	case d >= 48*time.Hour:
		return fmt.Sprintf("%.1f days", d.Hours()/24)
	case d >= 2*time.Hour:
		return fmt.Sprintf("%.1f hours", d.Hours())
	case d >= time.Second:
		return d.Round(time.Second).String()
	default:
		return d.Round(time.Microsecond).String()
	}
}
