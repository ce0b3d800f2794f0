package report

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"likectl/benchmarks/result"
)

// distribution plots tail latency. Quantile q is at x = 1/(1-q), so that 90%, 99% and 99.9% are evenly spaced.
func distribution(runs []result.Run) (chart, error) {
	c := chart{title: "Latency by quantile", x: "1 / (1 - quantile): 10 is P90, 100 is P99", y: "ms", logX: true, logY: true}
	for i := range runs {
		for _, k := range runs[i].Kinds {
			h, err := k.Latency.Histogram()
			if err != nil {
				return c, err
			}
			l := line{name: named(runs, i, k.Name)}
			for n := 1.0; n <= max(1, float64(h.TotalCount())); n *= 1.3 {
				l.points = append(l.points, point{n, float64(h.ValueAtQuantile(100*(1-1/n))) / 1000})
			}
			c.lines = append(c.lines, l)
		}
	}
	return c, nil
}

// named returns a curve's name, which includes the rate if there are several runs.
func named(runs []result.Run, i int, kind string) string {
	if len(runs) == 1 {
		return kind
	}
	return fmt.Sprintf("%s, %.0f/s", kind, runs[i].Achieved)
}

// overTime returns charts of a run's per-second statistics.
func overTime(r *result.Run) []chart {
	latency := chart{title: "Latency by second", x: "s", y: "ms", logY: true, lines: []line{{name: "P50"}, {name: "P99"}}}
	rate := chart{title: "Responses by second", x: "s", y: "per second", lines: []line{{name: "succeeded"}, {name: "failed"}}}
	cpu := chart{title: "Processors", x: "s", y: "cores"}
	log := chart{title: "The database's log", x: "s", y: "per second", logY: true, lines: []line{{name: "bytes"}, {name: "flushes"}}}
	byName := map[string]int{}
	for _, p := range r.Series {
		add := func(c *chart, i int, y float64) {
			c.lines[i].points = append(c.lines[i].points, point{p.At, y})
		}
		add(&latency, 0, p.P50)
		add(&latency, 1, p.P99)
		add(&rate, 0, float64(p.OK))
		add(&rate, 1, float64(p.Failed))
		add(&log, 0, float64(p.Log))
		add(&log, 1, float64(p.Flushes))
		for name, used := range p.CPU {
			i, ok := byName[name]
			if !ok {
				i = len(cpu.lines)
				byName[name] = i
				cpu.lines = append(cpu.lines, line{name: name})
			}
			add(&cpu, i, used)
		}
	}
	charts := []chart{latency, rate}
	if len(cpu.lines) > 0 {
		charts = append(charts, cpu)
	}
	if r.Server.Log > 0 {
		charts = append(charts, log)
	}
	return charts
}

// knee plots latency against request rate. It returns false if the runs have fewer than three different target rates.
func knee(runs []result.Run) (chart, bool) {
	c := chart{title: "Rate and latency", x: "responses per second", y: "P99, ms", logY: true}
	rates := map[float64]bool{}
	byKind := map[string][]point{}
	for i := range runs {
		rates[math.Round(runs[i].Wanted)] = true
		for _, k := range runs[i].Kinds {
			byKind[k.Name] = append(byKind[k.Name], point{runs[i].Achieved, k.Latency.P99})
		}
	}
	for _, k := range slices.Sorted(maps.Keys(byKind)) {
		points := byKind[k]
		slices.SortFunc(points, func(a, b point) int { return cmp.Compare(a.x, b.x) })
		c.lines = append(c.lines, line{name: k, points: points, dots: true})
	}
	return c, len(rates) > 2
}
