// Package report formats benchmark results: comparisons, Markdown, HTML with plots, and lines for benchstat.
package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"text/tabwriter"

	"golang.org/x/perf/benchmath"

	"likectl/benchmarks/result"
)

// Difference compares one metric between two sets of runs.
type Difference struct {
	Measure string `json:"measure"`
	Unit    string `json:"unit"`
	// Old and New are medians. The Low and High fields are the bounds of their 95% confidence intervals.
	Old     float64 `json:"old"`
	OldLow  Bound   `json:"old_low"`
	OldHigh Bound   `json:"old_high"`
	New     float64 `json:"new"`
	NewLow  Bound   `json:"new_low"`
	NewHigh Bound   `json:"new_high"`
	// Change is New/Old - 1.
	Change float64 `json:"change"`
	// P is the probability that identical servers would give samples this different (Mann-Whitney U test).
	P float64 `json:"p"`
	// Differs is true if the change is statistically significant and large enough to matter.
	Differs bool `json:"differs"`
}

// Bound is one end of a confidence interval. With too few values it is infinite, which is null in JSON.
type Bound float64

// MarshalJSON implements [json.Marshaler].
func (b Bound) MarshalJSON() ([]byte, error) {
	if math.IsInf(float64(b), 0) {
		return []byte("null"), nil
	}
	return json.Marshal(float64(b))
}

// Comparison holds the differences of all metrics.
type Comparison struct {
	// Samples is "runs" if each run is one sample, or "seconds" if each second of a run is one sample.
	Samples     string       `json:"samples"`
	N1          int          `json:"n_old"`
	N2          int          `json:"n_new"`
	Differences []Difference `json:"differences"`
}

const (
	// alpha is the accepted probability that a comparison of identical servers reports a difference. Each metric is
	// tested against alpha divided by the number of metrics (Bonferroni correction).
	alpha = 0.01
	// minChange is the smallest relative change that is reported. Per-second samples from one run are correlated, so a
	// smaller change could look significant by chance.
	minChange = 0.03
	// minRuns is the number of runs that both the old and the new set need for each run to count as one sample. With
	// fewer runs, no difference could be significant: five runs each give a p-value of at least 1/126. Compare then
	// uses each second of a run as a sample instead.
	minRuns = 8
	// confidence is the level of the confidence intervals.
	confidence = 0.95
)

// series holds the values of one metric.
type series struct {
	name, unit string
	values     []float64
}

// Compare compares two sets of runs. It returns an error if a run is invalid, or if the runs differ in their workload
// settings.
func Compare(old, now []result.Run) (c Comparison, err error) {
	if err := comparable(old, now); err != nil {
		return c, err
	}

	c.Samples = "seconds"
	of := seconds
	if len(old) >= minRuns && len(now) >= minRuns {
		c.Samples, of = "runs", perRun
	}

	was, is := of(old), of(now)
	for i, a := range was {
		j := slices.IndexFunc(is, func(b series) bool { return b.name == a.name })
		if j < 0 {
			continue
		}
		b := is[j]
		if i == 0 {
			c.N1 = len(a.values)
			c.N2 = len(b.values)
		}
		c.Differences = append(c.Differences, difference(a, b))
	}

	// Divide alpha among the metrics, so that it bounds the chance of any false alarm.
	if p := minPValue(c.N1, c.N2); p >= alpha/float64(len(c.Differences)) {
		return c, fmt.Errorf("%d and %d %s are too few for any difference to show in %d measures: let the runs take longer, or make %d of each",
			c.N1, c.N2, c.Samples, len(c.Differences), minRuns)
	}
	for i := range c.Differences {
		d := &c.Differences[i]
		d.Differs = d.P < alpha/float64(len(c.Differences)) && math.Abs(d.Change) >= minChange
	}
	return c, nil
}

// difference compares the old and the new values of one metric. It leaves Differs unset.
func difference(old, now series) Difference {
	thresholds := benchmath.DefaultThresholds
	oldSample := benchmath.NewSample(slices.Clone(old.values), &thresholds)
	newSample := benchmath.NewSample(slices.Clone(now.values), &thresholds)
	before := benchmath.AssumeNothing.Summary(oldSample, confidence)
	after := benchmath.AssumeNothing.Summary(newSample, confidence)

	d := Difference{
		Measure: old.name, Unit: old.unit,
		Old: before.Center, OldLow: Bound(before.Lo), OldHigh: Bound(before.Hi),
		New: after.Center, NewLow: Bound(after.Lo), NewHigh: Bound(after.Hi),
		P: benchmath.AssumeNothing.Compare(oldSample, newSample).P,
	}
	if before.Center != 0 {
		d.Change = after.Center/before.Center - 1
	}
	return d
}

// minPValue returns the smallest p-value possible for these sample sizes. It occurs when the samples do not overlap.
func minPValue(n1, n2 int) float64 {
	p := 2.0
	for i := range n1 { // divide by the binomial coefficient C(n1+n2, n1)
		p *= float64(i+1) / float64(n2+i+1)
	}
	return p
}

// CheckRuns returns an error for the first run that is unfit for any comparison.
func CheckRuns(runs []result.Run) error {
	for i, r := range runs {
		switch {
		case !r.Valid():
			return fmt.Errorf("run %d is invalid (%s): it says nothing about a server", i+1, strings.Join(r.Invalid, "; "))
		case r.RanLate():
			return fmt.Errorf("in run %d, the generator was %s ms late at P99, and a comparison allows %g ms, "+
				"because the latencies include the delay; repeat the run at a lower --rate, or with --rate 0",
				i+1, result.Number(r.Late.P99), result.Punctual)
		}
	}
	return nil
}

// comparable returns an error that says why two sets cannot be compared.
func comparable(old, now []result.Run) error {
	if len(old) == 0 || len(now) == 0 {
		return errors.New("there are no runs to compare")
	}
	if err := errors.Join(CheckRuns(old), CheckRuns(now)); err != nil {
		return err
	}
	first := old[0]
	for _, r := range slices.Concat(old, now) {
		w := r.Workload
		if w.Name != first.Workload.Name || r.Wanted != first.Wanted || w.Connections != first.Workload.Connections ||
			w.Items != first.Workload.Items || w.Users != first.Workload.Users {
			return fmt.Errorf("the runs differ in what was asked for: %s at %g/s over %d connections, %d items and %d users, against %s at %g/s over %d, %d and %d",
				first.Workload.Name, first.Wanted, first.Workload.Connections, first.Workload.Items, first.Workload.Users,
				w.Name, r.Wanted, w.Connections, w.Items, w.Users)
		}
	}
	return nil
}

// perRun returns a series for each metric, with one value per run.
func perRun(runs []result.Run) []series {
	metrics := newCollector()
	for i := range runs {
		r := &runs[i]
		metrics.add("rate", "/s", r.Achieved)
		for _, k := range r.Kinds {
			metrics.add(k.Name+" p50", "ms", k.Latency.P50)
			metrics.add(k.Name+" p99", "ms", k.Latency.P99)
			metrics.add(k.Name+" mean", "ms", k.Latency.Mean)
		}
		for _, p := range r.Processes {
			metrics.add("cpu of "+p.Name, "us/request", p.PerRequest)
		}
	}
	return metrics.all
}

// seconds returns a series for each metric, with one value per second of each run.
func seconds(runs []result.Run) []series {
	metrics := newCollector()
	for i := range runs {
		for _, p := range runs[i].Series {
			if runs[i].Wanted == 0 {
				metrics.add("rate", "/s", float64(p.OK))
			}
			metrics.add("p50", "ms", p.P50)
			metrics.add("p99", "ms", p.P99)
			for name, cpu := range p.CPU {
				metrics.add("cpu of "+name, "us/request", cpu*1e6/max(1, float64(p.OK)))
			}
		}
	}
	return metrics.all
}

// collector groups values by name, in the order in which names appear.
type collector struct {
	all []series
	at  map[string]int
}

func newCollector() *collector { return &collector{at: map[string]int{}} }

func (c *collector) add(name, unit string, v float64) {
	i, ok := c.at[name]
	if !ok {
		i = len(c.all)
		c.at[name] = i
		c.all = append(c.all, series{name: name, unit: unit})
	}
	c.all[i].values = append(c.all[i].values, v)
}

// Different reports whether any metric changed significantly.
func (c *Comparison) Different() bool {
	return slices.ContainsFunc(c.Differences, func(d Difference) bool { return d.Differs })
}

// Text prints the comparison as text.
func (c *Comparison) Text(out io.Writer) error {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	row := func(format string, args ...any) { _, _ = fmt.Fprintf(t, format, args...) } // Flush reports write errors
	row("measure\told\tnew\tchange\tp\t\n")
	for _, d := range c.Differences {
		verdict := "no difference"
		if d.Differs {
			verdict = "DIFFERS"
		}
		row("%s\t%.4g %s [%.4g, %.4g]\t%.4g %s [%.4g, %.4g]\t%+.1f%%\t%.2g\t%s\n",
			d.Measure, d.Old, d.Unit, d.OldLow, d.OldHigh, d.New, d.Unit, d.NewLow, d.NewHigh, 100*d.Change, d.P, verdict)
	}
	row("\nmedians with their 95%% confidence intervals, from %d and %d %s\n", c.N1, c.N2, c.Samples)
	return t.Flush()
}
