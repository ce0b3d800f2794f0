package result

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"likectl/benchmarks/load"
	"likectl/benchmarks/workload"
)

// Limit is a bound that a run must meet, such as write.p99<=50ms.
type Limit struct {
	// Text is the limit as the user wrote it.
	Text    string `json:"text"`
	Kind    string `json:"kind"`
	Measure string `json:"measure"`
	// Bound is in milliseconds for a latency. It is a maximum unless AtLeast is set.
	Bound   float64 `json:"bound"`
	AtLeast bool    `json:"at_least,omitempty"`
}

// latencyNames maps each measure of latency to its name in a sentence.
var latencyNames = map[string]string{"p50": "P50", "p90": "P90", "p99": "P99", "p999": "P99.9", "max": "maximum"}

// ParseLimit parses KIND.MEASURE<=VALUE or KIND.MEASURE>=VALUE.
func ParseLimit(text string) (Limit, error) {
	l := Limit{Text: text}
	left, right, found := strings.Cut(text, "<=")
	if !found {
		left, right, _ = strings.Cut(text, ">=")
		l.AtLeast = true
	}
	l.Kind, l.Measure, _ = strings.Cut(strings.TrimSpace(left), ".")
	l.Bound = l.parseBound(strings.TrimSpace(right))
	if math.IsNaN(l.Bound) || math.IsInf(l.Bound, 0) || !slices.Contains(workload.KindNames(), l.Kind) {
		return l, fmt.Errorf("want KIND.MEASURE<=VALUE, such as write.p99<=50ms or counts.rate>=1000\n"+
			"KIND is one of %s\nMEASURE is p50, p90, p99, p999, max, rate or errors", strings.Join(workload.KindNames(), ", "))
	}
	return l, nil
}

// parseBound returns NaN if the measure is unknown, or if the text is no value for it.
func (l Limit) parseBound(text string) float64 {
	duration, durationErr := time.ParseDuration(text)
	number, numberErr := strconv.ParseFloat(text, 64)
	switch {
	case l.OnLatency() && durationErr == nil:
		return float64(duration) / float64(time.Millisecond)
	case (l.Measure == "rate" || l.Measure == "errors") && numberErr == nil:
		return number
	default:
		return math.NaN()
	}
}

// DefaultLimits returns the limits for those kinds of request that sent reports.
func DefaultLimits(sent func(load.Kind) bool) (limits []Limit) {
	for k := range load.Kind(workload.Kinds) {
		if !sent(k) || k == workload.Item { // a short run may add no item
			continue
		}
		l := Limit{Kind: workload.KindName(k), Measure: "p99", Bound: 50}
		if workload.Reads(k) {
			l.Bound = 20
		}
		l.Text = fmt.Sprintf("%s.p99<=%gms", l.Kind, l.Bound)
		limits = append(limits, l)
	}
	return limits
}

// OnLatency reports whether the limit bounds a latency.
func (l Limit) OnLatency() bool { return latencyNames[l.Measure] != "" }

// Subject names the bounded latency, as in "P99 of likes".
func (l Limit) Subject() string { return latencyNames[l.Measure] + " of " + workload.Noun(l.Kind) }

// Value returns the figure that the limit bounds. It returns false if the run has none.
func (l Limit) Value(r *Run) (float64, bool) {
	k, sent := r.Kind(l.Kind)
	switch l.Measure {
	case "rate":
		return k.Rate, sent
	case "errors":
		return float64(k.Failed()), sent
	default:
		return k.Latency.at(l.Measure), k.OK > 0
	}
}

func (l Limit) allows(value float64) bool {
	if l.AtLeast {
		return value >= l.Bound
	}
	return value <= l.Bound
}

// MetBy reports whether a run meets the limit.
func (l Limit) MetBy(r *Run) bool {
	value, measured := l.Value(r)
	return measured && l.allows(value)
}

// missedBy says how a run missed the limit, in the terms of the flag that set it.
func (l Limit) missedBy(r *Run) string {
	value, measured := l.Value(r)
	switch {
	case r.lacksKind(l):
		return l.Text + ": there were no requests of this kind"
	case !measured:
		return l.Text + ": no request succeeded"
	case l.OnLatency():
		return fmt.Sprintf("%s: it was %.4gms", l.Text, value)
	default:
		return fmt.Sprintf("%s: it was %.4g", l.Text, value)
	}
}

// reading states the bounded figure of a run in plain words.
func (l Limit) reading(r *Run) string {
	value, measured := l.Value(r)
	if !measured || !l.OnLatency() {
		return l.missedBy(r)
	}
	return fmt.Sprintf("the %s was %s ms", l.Subject(), Number(value))
}

// describeLimits lists limits in plain words. Kinds with the same bound are named together.
func describeLimits(limits []Limit) string {
	var bounds []string
	nouns := map[string][]string{}
	for _, l := range limits {
		if !l.OnLatency() || l.AtLeast {
			bounds = append(bounds, l.Text)
			continue
		}
		bound := fmt.Sprintf("a %s of %g ms for ", latencyNames[l.Measure], l.Bound)
		if nouns[bound] == nil {
			bounds = append(bounds, bound)
		}
		nouns[bound] = append(nouns[bound], workload.Noun(l.Kind))
	}
	for i, bound := range bounds {
		bounds[i] += list(nouns[bound])
	}
	return strings.Join(bounds, "; ")
}
