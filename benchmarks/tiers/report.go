package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"likectl/benchmarks/result"
)

// report gathers the rounds.
type report struct {
	o       options
	started time.Time
	machine result.Machine
	of      map[Case][]Measured
	empty   []string // what is missing, and why
}

func newReport(o options) *report {
	return &report{o: o, started: time.Now().UTC(), machine: result.ThisMachine(), of: make(map[Case][]Measured)}
}

func (r *report) add(c Case, m Measured) { r.of[c] = append(r.of[c], m) }

// median of what the rounds of a case gave.
func (r *report) median(c Case, of func(Measured) float64) float64 {
	all := make([]float64, 0, len(r.of[c]))
	for _, m := range r.of[c] {
		all = append(all, of(m))
	}
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[len(all)/2]
}

func (r *report) markdown() string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Tiers up to %d beside each other, %s UTC\n\n%d cores (%s), %d GiB, Linux %s, %s. Load, servers and their backends share the cores.\n",
		r.o.top, r.started.Format("2006-01-02 15:04"), r.machine.CPUs, r.machine.CPU, r.machine.Memory>>30, r.machine.Kernel, r.machine.Go)
	fmt.Fprintf(&b, "%d interleaved rounds, %v a run, %d connections, a million users and items (*write*), one item (*hot*), or\n50 likes a request (*batch*); counts one by one (*count*) and in pages of 50 (*counts*). Medians. "+
		"After each run all counts equalled their edges.\n\n    make bench-tiers\n\n", r.o.rounds, r.o.length, connections)
	r.processors(&b)
	r.knees(&b)
	if r.o.top >= 3 {
		r.caught(&b)
	}
	if len(r.empty) > 0 {
		fmt.Fprintf(&b, "\n## Missing\n\nOf these, %d runs one after the other said nothing:\n\n- %s\n", attempts, strings.Join(r.empty, "\n- "))
	}
	return b.String()
}

// processors is the table of what a like costs at one rate.
func (r *report) processors(b *strings.Builder) {
	fmt.Fprintf(b, "## Processor time of a like at %.0f/s, in microseconds\n\n| | likectl | aggregator | Postgres | Redis | Kafka | Cassandra | sum | likes per write of a counter | P99 ms |\n|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|\n", r.o.rate)
	for _, c := range r.o.cases() {
		if c.kind != cpu {
			continue
		}
		fmt.Fprintf(b, "| %s |", strings.TrimSuffix(c.name(), ", "+cpu))
		sum := 0.0
		for _, process := range []string{instance, aggregator, database, cache, broker, edgeStore} {
			us := r.median(c, func(m Measured) float64 { return m.CPU[process] })
			sum += us
			fmt.Fprintf(b, " %s |", figure(us))
		}
		fmt.Fprintf(b, " %s | %s | %s |\n", figure(sum), figure(r.median(c, func(m Measured) float64 { return m.PerRow })),
			figure(r.median(c, func(m Measured) float64 { return m.P99 })))
	}
}

// knees is the table of the fastest rates.
func (r *report) knees(b *strings.Builder) {
	fmt.Fprint(b, "\n## The fastest rate, and latency at 70 % of it\n\n*Counted* is the time from an answer until the database has the like in its count.\n\n"+
		"*Late* is by how much the generator itself was late at its 99th percentile; it is part of P99.\n\n"+
		"Processor time is that of all servers at 70 %, in microseconds a like or count.\n\n"+
		"| | likes or counts/s | processor time | P50 ms | P99 ms | late ms | counted P50 ms | counted P99 ms |\n|---|--:|--:|--:|--:|--:|--:|--:|\n")
	for _, c := range r.o.cases() {
		if c.kind == knee {
			fmt.Fprintf(b, "| %s | %.0f |", strings.TrimSuffix(c.name(), ", "+knee), r.median(c, func(m Measured) float64 { return m.Rate }))
			for _, of := range []func(Measured) float64{
				Measured.servers, func(m Measured) float64 { return m.P50 }, func(m Measured) float64 { return m.P99 }, func(m Measured) float64 { return m.Late },
				func(m Measured) float64 { return m.Counted50 }, func(m Measured) float64 { return m.Counted99 },
			} {
				fmt.Fprintf(b, " %s |", figure(r.median(c, of)))
			}
			fmt.Fprintln(b)
		}
	}
}

// caught is the table of aggregators that come back.
func (r *report) caught(b *strings.Builder) {
	fmt.Fprint(b, "\n## An aggregator that was away\n\n| | live rate, likes/s | it takes, likes/s | times |\n|---|--:|--:|--:|\n")
	for _, c := range r.o.cases() {
		if c.kind == catchUp {
			live, took := r.median(c, func(m Measured) float64 { return m.Rate }), r.median(c, func(m Measured) float64 { return m.CaughtUp })
			fmt.Fprintf(b, "| tier %d, %s | %.0f | %.0f | %.1f |\n", c.tier, c.mix, live, took, took/live)
		}
	}
}

// servers is the processor time of all processes but the generator.
func (m Measured) servers() (sum float64) {
	for _, process := range []string{instance, aggregator, database, cache, broker, edgeStore} {
		sum += m.CPU[process]
	}
	return sum
}

// figure is a number with what digits it deserves, – if nothing was measured.
func figure(v float64) string {
	switch {
	case v == 0:
		return "–"
	case v < 10:
		return fmt.Sprintf("%.2g", v)
	default:
		return fmt.Sprintf("%.0f", v)
	}
}
