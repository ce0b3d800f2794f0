package result

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"likectl/benchmarks/workload"
)

// Fact is one labelled line of a result.
type Fact struct{ Label, Text string }

// Name names the server by its tier.
func (t Target) Name() string {
	switch {
	case t.Tier == 0:
		return "The server"
	case t.Embedded && t.Tier == 1:
		return "Tier 1 (SQLite)"
	case t.Embedded:
		return fmt.Sprintf("Tier %d (embedded)", t.Tier)
	default:
		return fmt.Sprint("Tier ", t.Tier)
	}
}

func (w Workload) String() string {
	parts := []string{counted(w.Users, "user"), counted(w.Items, "item")}
	if w.Preloaded > 0 {
		parts = append(parts, counted(w.Preloaded, "preloaded like"))
	}
	parts = append(parts, counted(int64(w.Connections), "connection"))
	return w.Name + ": " + strings.Join(parts, ", ")
}

func (m Machine) String() string {
	parts := []string{counted(int64(m.CPUs), "core")}
	if m.CPU != "" {
		parts[0] += " (" + m.CPU + ")"
	}
	if m.Memory > 0 {
		parts = append(parts, fmt.Sprintf("%.0f GiB", float64(m.Memory)/(1<<30)))
	}
	if m.Kernel != "" {
		parts = append(parts, "Linux "+m.Kernel)
	}
	return strings.Join(parts, ", ")
}

// Headline states the rate that the server of the given name served.
func (r *Run) Headline(name string) string {
	text := fmt.Sprintf("%s served %s requests/s", name, Rate(r.Achieved))
	if r.Wanted > 0 {
		text += fmt.Sprintf(" (%s wanted)", Rate(r.Wanted))
	}
	if r.Failed() == 0 {
		return text + ", and none failed"
	}
	return fmt.Sprintf("%s, and %s failed", text, humanize.Comma(r.Failed()))
}

// Table returns a header, and a row for each kind of request.
func (r *Run) Table() [][]string {
	rows := make([][]string, 0, 1+len(r.Kinds))
	rows = append(rows, []string{"Request", "Per s", "OK", "Failed", "P50 ms", "P90 ms", "P99 ms", "P99.9 ms", "Max ms"})
	for _, k := range r.Kinds {
		row := make([]string, 0, len(rows[0]))
		row = append(row, k.Name, Rate(k.Rate), humanize.Comma(k.OK), humanize.Comma(k.Failed()))
		for _, ms := range []float64{k.Latency.P50, k.Latency.P90, k.Latency.P99, k.Latency.P999, k.Latency.Max} {
			cell := missing
			if k.OK > 0 {
				cell = Number(ms)
			}
			row = append(row, cell)
		}
		rows = append(rows, row)
	}
	return rows
}

// Facts returns what was measured beside the table. A figure that the run lacks has no line.
func (r *Run) Facts() []Fact {
	facts := []Fact{
		{"Workload", fmt.Sprintf("%s, %.1f s", r.Workload, r.Seconds)},
		{"Failures", strings.Join(r.failures(), "; ")},
		{"CPU", strings.Join(r.cpu(), "; ")},
		{"Writes", strings.Join(r.writes(), "; ")},
	}
	if r.RanLate() {
		facts = append(facts, Fact{"Generator", Number(r.Late.P99) + " ms late at P99, which the latencies include"})
	}
	return slices.DeleteFunc(facts, func(f Fact) bool { return f.Text == "" })
}

// Verdict returns the limits, the result of the count check, and whether the run held.
func (r *Run) Verdict() (facts []Fact) {
	if len(r.Limits) > 0 {
		facts = append(facts, Fact{"Limit", describeLimits(r.Limits)})
	}
	if r.WrongCounts() == 0 {
		facts = append(facts, Fact{"Counts", r.Counts()})
	}
	return append(facts, Fact{"Verdict", r.Judgment()})
}

// Judgment says whether the run is valid and met its limits, and why not.
func (r *Run) Judgment() string {
	var reasons []string
	for _, l := range r.missedLimits() {
		reasons = append(reasons, l.reading(r))
	}
	switch {
	case !r.Valid():
		return "INVALID: " + strings.Join(append(reasons, r.Invalid...), "; ")
	case len(reasons) > 0:
		return "MISSED: " + strings.Join(reasons, "; ")
	case len(r.Limits) > 0:
		return "VALID, and within the limit"
	default:
		return "VALID"
	}
}

// Counts states the result of the count check.
func (r *Run) Counts() string {
	switch c := r.Check; {
	case c == nil:
		return "not checked"
	case c.Different > 0:
		return fmt.Sprintf("%s of %s differed from the likes or views", humanize.Comma(c.Different), counted(c.Counters, "count"))
	case c.Counters == 0:
		return "none to check, because none was changed"
	default:
		return counted(c.Counters, "count") + " checked, all exact"
	}
}

// symptoms says why a run did not hold, and what may have caused that.
func (r *Run) symptoms() (symptoms []string) {
	if r.WrongCounts() > 0 {
		symptoms = append(symptoms, r.Counts())
	}
	if !r.Valid() {
		symptoms = append(symptoms, r.failures()...)
	}
	if missed := r.missedLimits(); len(missed) > 0 {
		worst := slices.MaxFunc(missed, func(a, b Limit) int { return cmp.Compare(a.Share(r), b.Share(r)) })
		symptoms = append(symptoms, worst.reading(r)+r.waited(worst))
	}
	if len(symptoms) == 0 {
		symptoms = slices.Clone(r.Invalid)
	}
	if r.Busy > 0 {
		symptoms = append(symptoms, r.busy())
	}
	return symptoms
}

// Share returns a run's latency as a share of the limit. It is 0 if there is no such latency or no bound.
func (l Limit) Share(r *Run) float64 {
	value, measured := l.Value(r)
	if !measured || !l.OnLatency() || l.Bound <= 0 {
		return 0
	}
	return value / l.Bound
}

// waited names the wait before sending, if that wait made the run miss a limit.
func (r *Run) waited(l Limit) string {
	k, _ := r.Kind(l.Kind)
	switch {
	case r.Limited:
		return fmt.Sprintf(", but the generator itself was %s ms late", Number(r.Late.at(l.Measure)))
	case l.OnLatency() && k.Service.Count > 0 && k.Service.at(l.Measure) < k.Latency.at(l.Measure)/2:
		return ", mostly in the queue for " + counted(int64(r.Workload.Connections), "connection")
	default:
		return ""
	}
}

func (r *Run) busy() string {
	return fmt.Sprintf("the generator's machine was %.0f %% busy", 100*r.Busy)
}

func (r *Run) failures() (failures []string) {
	for _, k := range r.Kinds {
		for _, fault := range slices.Sorted(maps.Keys(k.Errors)) {
			failures = append(failures, fmt.Sprintf("%s of %s %s got %s", humanize.Comma(k.Errors[fault]), humanize.Comma(k.Sent), workload.Noun(k.Name), describeFault(fault)))
		}
	}
	return failures
}

// describeFault explains a key of [Kind.Errors].
func describeFault(fault string) string {
	status, problem, _ := strings.Cut(fault, " ")
	switch {
	case fault == "connection":
		return "no response"
	case status == "429":
		return "429, from the server's rate limits (LIKECTL_LIMITS_ENABLED=false turns them off)"
	case status == "404", problem == "hidden":
		return "not_found for an item (with items.registered, add --product)"
	case problem == "status":
		return status
	case problem == "entry":
		return "an error for an item"
	case problem == "answer":
		return "a wrong response"
	default:
		return fault
	}
}

func (r *Run) cpu() (uses []string) {
	for _, p := range r.Processes {
		if p.PerRequest > 0 && r.Seconds > 0 {
			uses = append(uses, fmt.Sprintf("%s %.2f cores, %s µs a request", p.Name, p.CPU/r.Seconds, Number(p.PerRequest)))
		}
	}
	if r.Busy > 0 {
		uses = append(uses, r.busy())
	}
	return uses
}

func (r *Run) writes() (writes []string) {
	s := r.Server
	commits := math.Round(s.Commits) // earlier releases stored fractions
	likes := math.Round(s.Operations)
	if likes == 0 {
		return nil
	}
	if commits > 0 {
		writes = append(writes, counted(int64(likes), "like")+" in "+counted(int64(commits), "transaction"))
	}
	if s.Log > 0 {
		writes = append(writes, Rate(float64(s.Log)/likes)+" WAL bytes a like")
	}
	if s.Flushes > 0 {
		writes = append(writes, Number(likes/float64(s.Flushes))+" likes a flush")
	}
	return writes
}
