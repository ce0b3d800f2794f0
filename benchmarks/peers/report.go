package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"likectl/benchmarks/harness/baseline"
	"likectl/benchmarks/harness/runner"
)

// Report holds a run's results.
type Report struct {
	runner.Report

	// Full is false for a smoke test, whose numbers are not meaningful.
	Full bool `json:"full"`
	// Fdatasync is the median time of a flush of 8 kB.
	Fdatasync time.Duration `json:"fdatasync_ns"`
	// Settings holds the servers' durability settings.
	Settings []baseline.Setting `json:"settings"`
}

// name returns the report's file name without an extension.
func (r *Report) name() string {
	name := "peers"
	if !r.Full {
		name += "-short"
	}
	return name
}

func (r *Report) markdown() string {
	var b strings.Builder
	b.WriteString(r.Head("Tier 1 beside what people use instead"))
	if !r.Full {
		b.WriteString("**A smoke run: it shows that everything works. Its numbers are worth little.**\n")
	}
	fmt.Fprintf(&b, "fdatasync of 8 kB: %.2f ms. Every like is a first one. "+
		"Counts equalled edges, and edges what was acknowledged, after every round of every case but the recount.\n", r.Fdatasync.Seconds()*1000)
	b.WriteString("\n    make bench-peers\n" + r.Missing())
	r.table(&b)
	r.scan(&b)
	b.WriteString("\n## Durability, as the servers say\n\n| server | setting | value |\n|---|---|---|\n")
	for _, s := range r.Settings {
		fmt.Fprintf(&b, "| %s | %s | %s |\n", s.Server, s.Name, s.Value)
	}
	b.WriteString(`
## What is compared

- *pgbench two statements*: what a like counter usually begins with, an insert of the edge and
  one of the counter between begin and commit; *one statement*: a CTE over lean tables; *trigger*: the same
  tables, counted by a trigger; *recount*: count(*) after every like. All prepared, over the
  server's socket, inside its container.
- *naive handler*: two statements a like behind net/http and a pool of 16 sessions.
- *PocketBase*: a record per like, unique by user and item; durable with synchronous FULL, as
  shipped with NORMAL. Its count is the total of a filtered page, of an item with 100,000 likes.
- *Redis*: a Lua script that adds to a set and counts; a connection per client, or behind net/http.
- *likectl interface*: callers of the service in the load's own process; *HTTP*: a real process,
  tokens verified, limits on callers off; *likes:batch* of 50.
`)
	return b.String()
}

// table writes a Markdown table with a row for each case that ran in the rounds.
func (r *Report) table(b *strings.Builder) {
	b.WriteString("\n## Systems\n\nCPU in microseconds per like, or per read, of each process.\n\n")
	b.WriteString("| system | traffic | clients | per s | interval | P50 ms | P99 ms | CPU | fsyncs/like | likes/fsync | log B/like | wrong counts |\n")
	b.WriteString("|---|---|--:|--:|---|--:|--:|---|--:|--:|--:|--:|\n")
	for _, c := range r.Cases {
		if c.Scan || len(c.Samples) == 0 {
			continue
		}
		center, low, high := runner.Summary(c.Series(runner.Rate))
		of := func(f func(runner.Sample) float64) string { return runner.Optional(c.Median(f)) }
		syncs := c.Median(func(s runner.Sample) float64 { return s.Syncs })
		perSync := 0.0
		if syncs > 0 {
			perSync = 1 / syncs
		}
		fmt.Fprintf(b, "| %s | %s | %d | %s | %s to %s | %s | %s | %s | %s | %s | %s | %s |\n", c.System, c.Traffic, c.Clients,
			runner.Digits(center), runner.Digits(low), runner.Digits(high), of(func(s runner.Sample) float64 { return s.P50 }), of(func(s runner.Sample) float64 { return s.P99 }),
			processors(c), runner.Optional(syncs), runner.Optional(perSync), of(func(s runner.Sample) float64 { return s.WAL }), of(func(s runner.Sample) float64 { return float64(s.Drifted) }))
	}
}

// processors formats the median CPU time per operation of each process in a case.
func processors(c *runner.Case) string {
	names := map[string]bool{}
	for _, s := range c.Samples {
		for name := range s.CPU {
			names[name] = true
		}
	}
	parts := make([]string, 0, len(names))
	for _, name := range slices.Sorted(maps.Keys(names)) {
		parts = append(parts, fmt.Sprintf("%s %s", name, runner.Digits(c.Median(func(s runner.Sample) float64 { return s.CPU[name] }))))
	}
	return strings.Join(parts, ", ")
}

// scan writes a Markdown table of the rates measured in the search for the best number of clients.
func (r *Report) scan(b *strings.Builder) {
	b.WriteString("\n## Search for the best number of clients\n\n| system | traffic | clients | per s |\n|---|---|--:|--:|\n")
	for _, c := range r.Cases {
		if c.Scan && len(c.Samples) > 0 {
			fmt.Fprintf(b, "| %s | %s | %d | %s |\n", c.System, c.Traffic, c.Clients, runner.Digits(c.Samples[0].Rate))
		}
	}
}
