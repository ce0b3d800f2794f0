package report

import (
	"cmp"
	"fmt"
	"slices"

	"likectl/benchmarks/result"
)

// metric is a figure by which entries are set side by side.
type metric struct {
	name, column, unit string
	// value returns 0 if the entry lacks the figure.
	value  func(Entry) float64
	format func(float64) string
}

var (
	rateMetric = metric{rateName, "Requests/s", "requests/s", rate, result.Rate}
	peakMetric = metric{"peak", "Peak/s", "requests/s", peak, result.Rate}
	p50Metric  = metric{"P50", "P50 ms", "ms at P50", slowest("p50"), result.Number}
	p99Metric  = metric{"P99", "P99 ms", "ms at P99", slowest("p99"), result.Number}
)

const rateName = "rate"

func rate(e Entry) float64 {
	if e.Single {
		return e.Runs[0].Achieved
	}
	return knee(e)
}

func peak(e Entry) float64 {
	if e.Single {
		return 0
	}
	return e.Peak()
}

// slowest returns a percentile of the slowest kind of request. For a search, it takes the limited kinds at the knee.
func slowest(percentile string) func(Entry) float64 {
	return func(e Entry) (ms float64) {
		r, _ := e.Knee()
		if e.Single {
			r = &result.Run{Kinds: e.Runs[0].Kinds} // without its limits, so that every kind counts
		}
		if r == nil {
			return 0
		}
		for _, l := range r.Latencies() {
			l.Measure = percentile
			value, _ := l.Value(r)
			ms = max(ms, value)
		}
		return ms
	}
}

func (m metric) shown(e Entry) string {
	value := m.value(e)
	switch {
	case value == 0:
		return "-"
	case m.name == rateName && !e.Single && e.Open():
		return "≥ " + m.format(value)
	default:
		return m.format(value)
	}
}

// extremes returns the entries with the lowest and the highest value, and their ratio. That is 0 unless two have a value.
func (m metric) extremes(entries []Entry) (low, high Entry, ratio float64) {
	measured := slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool { return m.value(e) == 0 })
	if len(measured) < 2 {
		return low, high, 0
	}
	slices.SortStableFunc(measured, func(a, b Entry) int { return cmp.Compare(m.value(a), m.value(b)) })
	low = measured[0]
	high = measured[len(measured)-1]
	return low, high, m.value(high) / m.value(low)
}

// mostDifferent returns the metric with which an overview of single runs leads. Runs without a set rate ask for the rate.
func mostDifferent(entries []Entry) metric {
	if !slices.ContainsFunc(entries, func(e Entry) bool { return e.Runs[0].Wanted > 0 }) {
		return rateMetric
	}
	spread := func(m metric) float64 {
		_, _, ratio := m.extremes(entries)
		return ratio
	}
	return slices.MaxFunc([]metric{p99Metric, p50Metric}, func(a, b metric) int { return cmp.Compare(spread(a), spread(b)) })
}

// contrast says how far single runs are apart in a metric.
func (m metric) contrast(entries []Entry) (headline string, facts []result.Fact) {
	low, high, ratio := m.extremes(entries)
	if ratio == 0 {
		return fmt.Sprintf("%d results", len(entries)), nil
	}
	difference := fmt.Sprintf("by %.0f %%", 100*(ratio-1))
	if ratio >= 2 {
		difference = result.Rate(ratio) + "-fold"
	}
	describe := func(e Entry) string { return fmt.Sprintf("%s %s: %s", m.shown(e), m.unit, e.Name) }
	facts = []result.Fact{
		{Label: "Lowest", Text: describe(low)},
		{Label: "Highest", Text: describe(high)},
		{Label: "Latency", Text: "that of each run's slowest kind of request"},
	}
	return fmt.Sprintf("The %s of %d runs differs %s", m.name, len(entries), difference), facts
}
