package migrate

import "time"

const (
	// rateWindow is how far back a rate looks. It spans several of an aggregator's transactions, even on a slow store.
	rateWindow = 30 * time.Second
	// minMeasured is how long a rate must have been measured before an estimate relies on it.
	minMeasured = 2 * time.Second
	// unknownTail is the fraction of a total by which it may be too low. Totals come from statistics, and traffic adds rows.
	unknownTail = 0.05
	// minRecountEstimate is the shortest estimate for a recount. A count takes as long as its edges do, so one popular
	// item can outlast all the others that are left.
	minRecountEstimate = 30 * time.Second
)

// meter measures the recent rate of a pass.
type meter struct{ samples []sample }

type sample struct {
	at   time.Time
	done int64
}

func (m *meter) reset() { m.samples = nil }

// rate adds a sample, and returns the rows per second. It measures from the first rows on, because those may be the
// work of an earlier run.
func (m *meter) rate(now time.Time, done int64) float64 {
	if done == 0 {
		return 0
	}
	m.samples = append(m.samples, sample{now, done})
	for len(m.samples) > 1 && now.Sub(m.samples[1].at) >= rateWindow {
		m.samples = m.samples[1:]
	}
	if m.span() == 0 {
		return 0
	}
	return float64(done-m.samples[0].done) / m.span().Seconds()
}

// span returns the time over which the last rate was measured.
func (m *meter) span() time.Duration {
	if len(m.samples) == 0 {
		return 0
	}
	return m.samples[len(m.samples)-1].at.Sub(m.samples[0].at)
}

// timeLeft estimates when a pass ends. It returns 0 where an estimate could promise an end that is still far away.
func timeLeft(p Progress, measured time.Duration) time.Duration {
	rows := float64(p.Total - p.Done)
	if p.Rate <= 0 || measured < minMeasured || rows <= unknownTail*float64(p.Total) {
		return 0
	}
	left := time.Duration(rows/p.Rate+1) * time.Second
	if p.Work == workComparingCounts && left < minRecountEstimate {
		return 0
	}
	return left
}
