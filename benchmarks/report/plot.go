package report

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"likectl/benchmarks/result"
)

// mainChart returns the chart below the verdict.
func mainChart(entries []Entry) (chart, error) {
	searches := slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool { return e.Single })
	switch len(searches) {
	case 0:
		return byPercentile(entries)
	case 1:
		return byRate(searches[0]), nil
	default:
		return byRateOfEach(searches), nil
	}
}

const rateAxis = "requests per second"

// byRate plots each limited latency of one search against the rate.
func byRate(e Entry) chart {
	c := chart{title: "Latency by rate", x: rateAxis, unit: "ms", logY: true, held: knee(e)}
	for _, limit := range e.Runs[0].Latencies() {
		l := line{name: limit.Subject(), dots: true}
		for _, r := range e.Steps() {
			value, _ := limit.Value(r)
			l.points = append(l.points, point{x: r.Wanted, y: value, hollow: !r.Held()})
		}
		c.lines = append(c.lines, l)
	}
	c.limits = bounds(e.Runs[:1])
	return c
}

// byRateOfEach plots one line for each search: the latency that is nearest to its limit. If the limits differ, the
// unit is the percentage of the limit.
func byRateOfEach(searches []Entry) chart {
	c := chart{title: "Highest limited latency by rate", x: rateAxis, unit: "ms", logY: true, limits: bounds(allRuns(searches))}
	_, _, spread := rateMetric.extremes(searches)
	c.logX = spread > 10 // a linear axis would squeeze the slower servers into its edge
	unlimited := slices.ContainsFunc(searches, func(e Entry) bool { return len(bounds(e.Runs)) == 0 })
	relative := len(c.limits) > 1 && !unlimited
	if relative {
		c.title = "Latency by rate, as a share of its limit"
		c.unit = "%"
		c.limits = []float64{100}
	}
	for _, e := range searches {
		l := line{name: e.Name, dots: true}
		for _, r := range e.Steps() {
			p := point{x: r.Wanted, hollow: !r.Held()}
			for _, limit := range r.Latencies() {
				value, _ := limit.Value(r)
				if relative {
					value = 100 * limit.Share(r)
				}
				p.y = max(p.y, value)
			}
			l.points = append(l.points, p)
		}
		c.lines = append(c.lines, l)
	}
	return c
}

// bounds returns the distinct bounds on latency of some runs.
func bounds(runs []result.Run) (all []float64) {
	for i := range runs {
		for _, l := range runs[i].Latencies() {
			if l.Bound > 0 {
				all = append(all, l.Bound)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// byPercentile plots the latencies of single runs. Percentile q is at x = 1/(1-q), so that P90, P99 and P99.9 are evenly spaced.
func byPercentile(entries []Entry) (chart, error) {
	c := chart{title: "Latency by percentile", unit: "ms", logX: true, logY: true, xLabel: percentileLabel, limits: bounds(allRuns(entries))}
	for _, e := range entries {
		for _, k := range e.Runs[0].Kinds {
			h, err := k.Latency.Histogram()
			if err != nil {
				return c, err
			}
			l := line{name: k.Name}
			if len(entries) > 1 {
				l.name = e.Name + ": " + l.name
			}
			for n := 1.0; n <= float64(h.TotalCount()); n *= 1.3 {
				l.points = append(l.points, point{x: n, y: float64(max(h.Min(), h.ValueAtQuantile(100*(1-1/n)))) / 1000})
			}
			c.lines = append(c.lines, l)
		}
	}
	return c, nil
}

func percentileLabel(x float64) string {
	if x <= 1 {
		return "min"
	}
	decimals := max(0, int(math.Round(math.Log10(x)))-2)
	return fmt.Sprintf("P%.*f", decimals, 100*(1-1/x))
}

// overTime returns charts of a run's per-second statistics. A run of one second has none.
func overTime(r *result.Run) []chart {
	if len(r.Series) < 2 {
		return nil
	}
	series := func(name string, value func(result.Point) float64) line {
		l := line{name: name}
		for _, p := range r.Series {
			l.points = append(l.points, point{x: p.At, y: value(p)})
		}
		return l
	}

	const seconds = "seconds"
	charts := []chart{
		{title: "Latency", x: seconds, unit: "ms", logY: true, lines: []line{
			series("P99", func(p result.Point) float64 { return p.P99 }),
			series("P50", func(p result.Point) float64 { return p.P50 }),
		}},
		{title: "Responses per second", x: seconds, lines: []line{
			series("succeeded", func(p result.Point) float64 { return float64(p.OK) }),
			series("failed", func(p result.Point) float64 { return float64(p.Failed) }),
		}},
	}

	cpu := chart{title: "CPU cores", x: seconds}
	for _, name := range slices.Sorted(maps.Keys(r.Series[0].CPU)) {
		cpu.lines = append(cpu.lines, series(name, func(p result.Point) float64 { return p.CPU[name] }))
	}
	if len(cpu.lines) > 0 {
		charts = append(charts, cpu)
	}

	if r.Server.Log > 0 {
		charts = append(charts, chart{title: "WAL per second", x: seconds, logY: true, lines: []line{
			series("bytes", func(p result.Point) float64 { return float64(p.Log) }),
			series("flushes", func(p result.Point) float64 { return float64(p.Flushes) }),
		}})
	}
	return charts
}
