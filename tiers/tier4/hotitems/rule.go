package hotitems

import "time"

// steps is how many times a counter's write rate is sampled during one Rule.Window.
const steps = 40

// The reasons for splitting a counter into shards.
const (
	ByRate  = "rate"
	ByTrend = "trend"
	ByHand  = "manual"
)

// Rule says when a counter is split into shards (promoted), and when its shards are merged again (folded).
type Rule struct {
	// Threshold is the rate at which a counter is promoted, in writes per second averaged over Window.
	Threshold float64
	Window    time.Duration
	// Predict also promotes a counter whose rate is rising towards the threshold.
	Predict bool
	// A counter is folded when its rate has been below FoldBelow for FoldAfter.
	FoldBelow float64
	FoldAfter time.Duration
}

// rateSamples holds the samples of a counter's rate during the last Rule.Window, in writes per second, oldest first.
type rateSamples [steps]float32

func (h *rateSamples) push(rate float64) {
	copy(h[:], h[1:])
	h[steps-1] = float32(rate)
}

// mean returns the average of n consecutive samples. The ago argument is the number of newest samples to skip.
func (h *rateSamples) mean(n, ago int) (rate float64) {
	for _, r := range h[steps-ago-n : steps-ago] {
		rate += float64(r)
	}
	return rate / float64(n)
}

// cause returns the reason to promote a counter, or "" if there is none.
func (r Rule) cause(h *rateSamples) string {
	if h.mean(steps, 0) >= r.Threshold {
		return ByRate
	}
	// Look for a rising trend in the last three fifths of r.Window. The rate must start at a tenth of the threshold or
	// more, and rise from each fifth to the next, so a single jump does not count. The counter is promoted if the trend
	// would reach the threshold within another 30% of r.Window.
	const fifth, rise, ahead = steps / 5, 1.1, 1.5
	a, b, c := h.mean(fifth, 2*fifth), h.mean(fifth, fifth), h.mean(fifth, 0)
	if r.Predict && a >= r.Threshold/10 && b >= rise*a && c >= rise*b && c+ahead*min(c-b, b-a) >= r.Threshold {
		return ByTrend
	}
	return ""
}
