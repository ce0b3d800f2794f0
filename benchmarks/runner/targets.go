package runner

import (
	"fmt"
	"math"
	"slices"

	"golang.org/x/perf/benchmath"
)

// Target is a performance goal and its measured result.
type Target struct {
	ID   string `json:"id"`
	What string `json:"what"`
	// Value is the median over all rounds. Low and High are the ends of its 95% confidence interval. If there are too
	// few rounds for such an interval, they are the lowest and the highest measurement.
	Value float64 `json:"value"`
	Low   float64 `json:"low"`
	High  float64 `json:"high"`
	Unit  string  `json:"unit"`
	// AtLeast is true if Bound is a minimum, and false if it is a maximum.
	AtLeast bool    `json:"at_least"`
	Bound   float64 `json:"bound"`
	Pass    bool    `json:"pass"`
	// Upper means that High, instead of the median, is compared with Bound.
	Upper bool `json:"upper,omitempty"`
	// Missing means that the target's cases ran but produced no value.
	Missing bool `json:"missing,omitempty"`
	// Note is a remark for the report.
	Note string `json:"note,omitempty"`
}

// Measure takes one figure from a sample.
type Measure func(Sample) float64

// Rate is a [Measure] that returns s.Rate.
func Rate(s Sample) float64 { return s.Rate }

// P99 is a [Measure] that returns s.P99.
func P99(s Sample) float64 { return s.P99 }

// CPU returns a [Measure] that sums the CPU time of the named processes.
func CPU(processes ...string) Measure {
	return func(s Sample) (sum float64) {
		for _, name := range processes {
			sum += s.CPU[name]
		}
		return sum
	}
}

// Extra returns a [Measure] that reads Sample.Extra[name].
func Extra(name string) Measure { return func(s Sample) float64 { return s.Extra[name] } }

// Series applies a [Measure] to each sample of the case, and returns the values.
func (c *Case) Series(of Measure) []float64 {
	out := make([]float64, len(c.Samples))
	for i, s := range c.Samples {
		out[i] = of(s)
	}
	return out
}

// Median returns the median of a [Measure] over the case's samples, or 0 if there are none.
func (c *Case) Median(of Measure) float64 {
	center, _, _ := Summary(c.Series(of))
	return center
}

// Summary returns a median with its confidence interval of 95 %.
func Summary(values []float64) (center, low, high float64) {
	if len(values) == 0 {
		return 0, 0, 0
	}
	thresholds := benchmath.DefaultThresholds
	s := benchmath.AssumeNothing.Summary(benchmath.NewSample(slices.Clone(values), &thresholds), 0.95)
	// With too few values the interval is infinite, so clamp it to their range.
	return s.Center, max(s.Lo, slices.Min(values)), min(s.Hi, slices.Max(values))
}

// Judge evaluates performance targets against the cases of a run. Its methods skip a target if they are given a nil
// case.
type Judge struct {
	Cases   []*Case
	Targets []Target
}

// Find returns the case with the given system, traffic and number of clients, or nil. If clients is 0, it returns the
// fastest case with any number of clients.
func (j *Judge) Find(system string, t Traffic, clients int) (found *Case) {
	for _, c := range j.Cases {
		if c.Scan || c.System != system || c.Traffic != t || clients > 0 && c.Clients != clients {
			continue
		}
		if found == nil || c.Median(Rate) > found.Median(Rate) {
			found = c
		}
	}
	return found
}

// Ratio evaluates a target that compares two cases, and adds it to j.Targets. The value for each round is the
// measurement of the first case divided by that of the second.
func (j *Judge) Ratio(t Target, a, b *Case, of Measure) {
	if a == nil || b == nil {
		return
	}
	var values []float64
	for _, x := range a.Samples {
		if i := slices.IndexFunc(b.Samples, func(y Sample) bool { return y.Round == x.Round }); i >= 0 {
			values = append(values, of(x)/of(b.Samples[i]))
		}
	}
	t.Unit = "x"
	j.add(t, a.Name()+" over "+b.Name(), values)
}

// Absolute evaluates a target against the measurements of one case, and adds it to j.Targets.
func (j *Judge) Absolute(t Target, c *Case, of Measure) {
	if c != nil {
		j.add(t, c.Name(), c.Series(of))
	}
}

func (j *Judge) add(t Target, cases string, values []float64) {
	if t.Note != "" {
		t.Note += "; "
	}
	t.Note += cases
	// Drop the results of divisions by zero, which come from rounds that counted nothing.
	values = slices.DeleteFunc(values, func(v float64) bool { return math.IsInf(v, 0) || math.IsNaN(v) })
	t.Value, t.Low, t.High = Summary(values)
	judged := t.Value
	if t.Upper {
		judged = t.High
	}
	t.Missing = len(values) == 0
	t.Pass = !t.Missing && (t.AtLeast && judged >= t.Bound || !t.AtLeast && judged <= t.Bound)
	j.Targets = append(j.Targets, t)
}

// verdict formats the target as a row of a Markdown table.
func (t Target) verdict() string {
	sign, verdict := "<=", "**missed**"
	if t.AtLeast {
		sign = ">="
	}
	measured := fmt.Sprintf("%s %s | %s to %s", Digits(t.Value), t.Unit, Digits(t.Low), Digits(t.High))
	if t.Pass {
		verdict = "met"
	} else if t.Missing {
		verdict, measured = "**missing**", " | "
	}
	return fmt.Sprintf("| %s | %s | %s | %s %g | %s | %s |\n", t.ID, t.What, measured, sign, t.Bound, verdict, t.Note)
}
