package runner

import (
	"slices"

	"golang.org/x/perf/benchmath"
)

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
