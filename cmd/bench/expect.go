package bench

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"likectl/benchmarks/load"
	"likectl/benchmarks/result"
	"likectl/benchmarks/workload"
	"likectl/cmd/cli"
)

// expectation is a limit that a run must meet, such as write.p99<=50ms.
type expectation struct {
	text      string
	kind      string
	of        func(result.Kind) float64 // extracts the measured value; latencies are in milliseconds
	isMinimum bool                      // the bound is a minimum
	bound     float64
	unit      string
}

// measures lists the metrics that --expect accepts.
func measures() map[string]func(result.Kind) float64 {
	return map[string]func(result.Kind) float64{
		"p50":    func(k result.Kind) float64 { return k.Latency.P50 },
		"p90":    func(k result.Kind) float64 { return k.Latency.P90 },
		"p99":    func(k result.Kind) float64 { return k.Latency.P99 },
		"p999":   func(k result.Kind) float64 { return k.Latency.P999 },
		"max":    func(k result.Kind) float64 { return k.Latency.Max },
		"rate":   func(k result.Kind) float64 { return k.Rate },
		"errors": func(k result.Kind) float64 { return float64(k.Failed()) },
	}
}

// parseExpectation parses KIND.MEASURE<=VALUE or KIND.MEASURE>=VALUE.
func parseExpectation(flag, text string) (e expectation, err error) {
	fail := func() (expectation, error) {
		return e, cli.Usagef("--%s %s: want KIND.MEASURE<=VALUE, such as write.p99<=50ms, counts.rate>=1000 or write.errors<=0; KIND is one of %s, "+
			"MEASURE p50, p90, p99, p999, max, rate or errors", flag, text, strings.Join(workload.KindNames(), ", "))
	}
	left, right, ok := strings.Cut(text, "<=")
	if !ok {
		if left, right, ok = strings.Cut(text, ">="); !ok {
			return fail()
		}
		e.isMinimum = true
	}
	kind, measure, ok := strings.Cut(strings.TrimSpace(left), ".")
	e.text, e.kind, e.of = text, kind, measures()[measure]
	known := false
	for _, name := range workload.KindNames() {
		known = known || name == kind
	}
	if !ok || !known || e.of == nil {
		return fail()
	}
	right = strings.TrimSpace(right)
	if measure == "rate" || measure == "errors" {
		if e.bound, err = strconv.ParseFloat(right, 64); err != nil {
			return fail()
		}
		return e, nil
	}
	d, err := time.ParseDuration(right)
	if err != nil {
		return fail()
	}
	e.bound, e.unit = float64(d)/float64(time.Millisecond), "ms"
	return e, nil
}

// missed describes how r fails the expectation. It returns "" if r meets the expectation.
func (e expectation) missed(r *result.Run) string {
	k, ok := r.Kind(e.kind)
	if !ok {
		return fmt.Sprintf("%s: there were no requests of this kind", e.text)
	}
	if e.unit == "ms" && k.Sent > 0 && k.OK == 0 {
		return e.text + ": no request succeeded"
	}
	got := e.of(k)
	if e.isMinimum && got >= e.bound || !e.isMinimum && got <= e.bound {
		return ""
	}
	return fmt.Sprintf("%s: it was %.4g%s", e.text, got, e.unit)
}

// defaultLimit returns the default latency limit for a kind of request, in the syntax of --expect.
func defaultLimit(kind int) string {
	k := load.Kind(kind) //nolint:gosec // kind is a small index and cannot overflow
	if workload.Reads(k) {
		return workload.KindName(k) + ".p99<=20ms"
	}
	return workload.KindName(k) + ".p99<=50ms"
}
