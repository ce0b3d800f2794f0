package result

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"likectl/benchmarks/load"
	"likectl/benchmarks/workload"
)

// OperatingLoad is the share of the knee at which a search makes its last run.
const OperatingLoad = 0.7

// Search holds the runs of one search for the highest rate, in the order in which they were made. It has at least one.
type Search struct {
	Runs []Run
	// Assumed means that the runs did not record their limits, and were judged by the default ones.
	Assumed bool
}

// AssumeSearch judges runs without recorded limits by the default ones. Earlier releases stored a search in that way.
// It returns false unless the runs are of one workload and server, at three or more rates.
func AssumeSearch(runs []Run) (Search, bool) {
	rates := map[float64]bool{}
	sent := map[string]bool{}
	for _, r := range runs {
		if r.Wanted == 0 || len(r.Limits) > 0 || r.Workload.Name != runs[0].Workload.Name || r.Target != runs[0].Target {
			return Search{}, false
		}
		rates[r.Wanted] = true
		for _, k := range r.Kinds {
			sent[k.Name] = true
		}
	}
	limits := DefaultLimits(func(k load.Kind) bool { return sent[workload.KindName(k)] })
	s := Search{Runs: slices.Clone(runs), Assumed: true}
	for i := range s.Runs {
		s.Runs[i].Judge(limits)
	}
	return s, len(rates) >= 3
}

// Steps returns the last run at each rate, from the lowest rate up. A rate is only repeated after a miss.
func (s Search) Steps() []*Run {
	last := map[float64]*Run{}
	for i := range s.Runs {
		last[s.Runs[i].Wanted] = &s.Runs[i]
	}
	if len(last) > 1 {
		delete(last, 0) // a first run at no set rate is no step
	}
	return slices.SortedFunc(maps.Values(last), func(a, b *Run) int { return cmp.Compare(a.Wanted, b.Wanted) })
}

// Peak returns the highest rate that was served, at any latency. It is 0 unless the search began with a run at no set rate.
func (s Search) Peak() float64 {
	if s.Runs[0].Wanted > 0 {
		return 0
	}
	return slices.MaxFunc(s.Runs, func(a, b Run) int { return cmp.Compare(a.Achieved, b.Achieved) }).Achieved
}

// Knee returns the run at the highest rate that held, and the one at the next rate. Each is nil if there is none.
func (s Search) Knee() (held, missed *Run) {
	for _, r := range slices.Backward(s.Steps()) {
		if r.Held() {
			return r, missed
		}
		missed = r
	}
	return nil, missed
}

// Operating returns the run at [OperatingLoad] of the knee, or nil if the search made none.
func (s Search) Operating() *Run {
	held, _ := s.Knee()
	last := &s.Runs[len(s.Runs)-1]
	if held == nil || Rate(last.Wanted) != Rate(OperatingLoad*held.Wanted) {
		return nil
	}
	return last
}

// Open reports whether the search found a rate that holds, but none that the server itself missed.
func (s Search) Open() bool {
	held, missed := s.Knee()
	return held != nil && (missed == nil || missed.onlyLate())
}

// Headline answers the search's question for the server of the given name.
func (s Search) Headline(name string) string {
	held, _ := s.Knee()
	switch {
	case held == nil:
		return name + " held the limit at no rate"
	case s.Open():
		return fmt.Sprintf("%s holds at least %s requests/s", name, Rate(held.Wanted))
	default:
		return fmt.Sprintf("%s holds %s requests/s", name, Rate(held.Wanted))
	}
}

// Limit describes the search's limits.
func (s Search) Limit() string {
	text := describeLimits(s.Runs[0].Limits)
	if s.Assumed {
		text += " (the default; the file records no limit)"
	}
	return text
}

// GaveWay says what happened at the first rate above the knee.
func (s Search) GaveWay() string {
	held, missed := s.Knee()
	if missed == nil {
		return fmt.Sprintf("nothing up to %s/s, the highest rate that was tried", Rate(held.Wanted))
	}
	return fmt.Sprintf("at %s/s, %s", Rate(missed.Wanted), strings.Join(missed.symptoms(), "; "))
}

// Warnings returns the reasons to doubt the knee.
func (s Search) Warnings() (warnings []string) {
	if i := slices.IndexFunc(s.Runs, func(r Run) bool { return r.WrongCounts() > 0 }); i >= 0 {
		r := &s.Runs[i]
		warnings = append(warnings, fmt.Sprintf("after the run at %s/s, %s", Rate(cmp.Or(r.Wanted, r.Achieved)), r.Counts()))
	}
	held, _ := s.Knee()
	if held == nil {
		return warnings
	}
	for _, r := range s.Steps() {
		if r.Wanted < held.Wanted && !r.Held() {
			warnings = append(warnings, fmt.Sprintf("a lower rate, %s/s, did not hold, so the server or the machine is unsteady", Rate(r.Wanted)))
			break
		}
	}
	const noticeable = 1 // seconds
	if held.Server.Lag > noticeable {
		warnings = append(warnings, fmt.Sprintf("at %s/s, counting was %s s behind by the end of the run", Rate(held.Wanted), Number(held.Server.Lag)))
	}
	return warnings
}

// Verdict returns the facts that belong to the headline.
func (s Search) Verdict() []Fact {
	warnings := s.Warnings()
	facts := make([]Fact, 0, 2+len(warnings))
	facts = append(facts, Fact{"Limit", s.Limit()}, Fact{"Gave way", s.GaveWay()})
	for _, warning := range warnings {
		facts = append(facts, Fact{"Warning", warning})
	}
	return facts
}

// Facts returns the operating load, the result of the count checks and the workload.
func (s Search) Facts() (facts []Fact) {
	if r := s.Operating(); r != nil && r.Held() {
		facts = append(facts, Fact{"Plan for", fmt.Sprintf("%s/s, which is %.0f %% of the highest rate", Rate(r.Wanted), 100*OperatingLoad)})
	}
	first := &s.Runs[0]
	return append(facts, Fact{"Counts", s.Counts()}, Fact{"Workload", fmt.Sprintf("%s, %g s a run", first.Workload, first.Workload.Duration)})
}

// Miscounted reports whether a count was wrong after any run.
func (s Search) Miscounted() bool {
	return slices.ContainsFunc(s.Runs, func(r Run) bool { return r.WrongCounts() > 0 })
}

// Counts states the result of all count checks.
func (s Search) Counts() string {
	switch {
	case s.Miscounted():
		return "WRONG"
	case slices.ContainsFunc(s.Runs, func(r Run) bool { return r.Check != nil && r.Check.Counters > 0 }):
		return "exact after every run"
	default:
		return s.Runs[0].Counts()
	}
}

// Table returns a header, and a row for each of [Search.Steps].
func (s Search) Table() [][]string {
	latencies := s.Runs[0].Latencies()
	names := make([]string, len(latencies))
	for i, l := range latencies {
		names[i] = l.Kind + " " + latencyNames[l.Measure]
	}
	steps := s.Steps()
	rows := make([][]string, 0, 1+len(steps))
	rows = append(rows, slices.Concat([]string{"Rate/s", "Served/s"}, names, []string{"Failed", "Result"}))
	for _, r := range steps {
		shown := make([]string, len(latencies))
		for i, l := range latencies {
			shown[i] = l.Shown(r)
		}
		rows = append(rows, slices.Concat([]string{Rate(r.Wanted), Rate(r.Achieved)}, shown, []string{humanize.Comma(r.Failed()), r.Outcome()}))
	}
	return rows
}

// Latencies returns the run's limits on latency. If it has none, it returns the P99 of each kind, with a bound of 0.
func (r *Run) Latencies() []Limit {
	limits := slices.DeleteFunc(slices.Clone(r.Limits), func(l Limit) bool { return !l.OnLatency() })
	if len(limits) > 0 {
		return limits
	}
	for _, k := range r.Kinds {
		limits = append(limits, Limit{Kind: k.Name, Measure: "p99"})
	}
	return limits
}

// Shown formats the latency that a limit bounds, for a table.
func (l Limit) Shown(r *Run) string {
	value, measured := l.Value(r)
	if !measured {
		return missing
	}
	return Number(value) + " ms"
}

// Text returns the verdict and the table.
func (s Search) Text(name string) string {
	return s.Headline(name) + "\n\n" + factLines(append(s.Verdict(), s.Facts()...)) + "\n" + tableLines(s.Table())
}
