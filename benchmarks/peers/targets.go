package main

import (
	"fmt"

	"likectl/benchmarks/runner"
)

// measures compares the results of a run with the performance targets.
type measures struct{ runner.Judge }

// serverAndDatabase measures the CPU time per operation, excluding the load generator.
var serverAndDatabase = runner.CPU(runner.Server, runner.Database)

// judge compares the measurements with their goals.
func judge(cases []*runner.Case) []runner.Target {
	m := &measures{runner.Judge{Cases: cases}}
	m.postgres()
	m.costs()
	m.idle()
	m.growth()
	m.reads()
	m.others()
	m.generator()
	return m.Targets
}

// postgres compares the write throughput of likectl and plain Postgres.
func (m *measures) postgres() {
	for _, t := range []struct {
		id, what string
		system   string
		traffic  runner.Traffic
		peer     string
		clients  int
		bound    float64
	}{
		{"P1", "interface, one hot item, over two statements at its best", Interface, runner.Hot, TwoStatements, 0, 20},
		{"P1", "interface, one hot item, over two statements at 64 clients", Interface, runner.Hot, TwoStatements, 64, 100},
		{"P1", "HTTP, one hot item, over two statements at its best", HTTP, runner.Hot, TwoStatements, 0, 10},
		{"P1", "HTTP, one hot item, over two statements at 64 clients", HTTP, runner.Hot, TwoStatements, 64, 40},
		{"P2", "interface, uniform, over two statements at its best", Interface, runner.Uniform, TwoStatements, 0, 10},
		{"P2", "interface, uniform, over one statement at its best", Interface, runner.Uniform, OneStatement, 0, 5},
		{"P2", "HTTP, uniform, over two statements at its best", HTTP, runner.Uniform, TwoStatements, 0, 5},
		{"P2", "interface, Zipf, over two statements at its best", Interface, runner.Zipf, TwoStatements, 0, 10},
		{"P2", "interface, Zipf, over one statement at its best", Interface, runner.Zipf, OneStatement, 0, 5},
		{"P2", "HTTP, Zipf, over two statements at its best", HTTP, runner.Zipf, TwoStatements, 0, 5},
	} {
		m.Ratio(runner.Target{ID: t.id, What: t.what, AtLeast: true, Bound: t.bound},
			m.Find(t.system, t.traffic, 0), m.Find(t.peer, t.traffic, t.clients), runner.Rate)
	}
	for _, system := range []string{Interface, HTTP} {
		m.Ratio(runner.Target{ID: "P3", What: system + ": hot over uniform", AtLeast: true, Bound: 1}, m.Find(system, runner.Hot, 0), m.Find(system, runner.Uniform, 0), runner.Rate)
	}
}

// costs checks the CPU time of server and database.
func (m *measures) costs() {
	for _, t := range []runner.Traffic{runner.Hot, runner.Uniform, runner.Zipf} {
		m.Absolute(runner.Target{ID: "P4", What: "CPU of server and database per like, single requests", Unit: "us", Bound: 30}, m.Find(HTTP, t, 0), serverAndDatabase)
	}
	for _, t := range []runner.Traffic{runner.Hot, runner.Uniform} {
		m.Absolute(runner.Target{ID: "P4", What: "CPU of server and database per like, likes:batch of 50", Unit: "us", Bound: 12}, m.Find(Batch, t, 0), serverAndDatabase)
	}
}

// idle checks how much latency batching adds for a single caller, and how many fsyncs it saves for many callers.
func (m *measures) idle() {
	c := m.Find(Alone, runner.Uniform, 0)
	m.Absolute(runner.Target{ID: "P5", What: "one caller: median batched over unbatched", Unit: "x", Bound: 1.05}, c,
		func(s runner.Sample) float64 { return s.P50 / s.Extra["single_p50_ms"] })
	m.Absolute(runner.Target{ID: "P5", What: "one caller: P99 batched over unbatched, upper bound", Unit: "x", Bound: 1.2, Upper: true}, c,
		func(s runner.Sample) float64 { return s.P99 / s.Extra["single_p99_ms"] })
	for _, t := range []runner.Traffic{runner.Hot, runner.Uniform, runner.Zipf} {
		m.Absolute(runner.Target{ID: "P5", What: "256 in flight: likes per fsync", Unit: "likes", AtLeast: true, Bound: 64}, m.Find(Interface, t, 256),
			func(s runner.Sample) float64 { return 1 / s.Syncs })
	}
}

// growth checks that latency does not rise with the amount of data. It tolerates a 25% higher P99, because P99 varies
// that much between identical runs.
func (m *measures) growth() {
	few, many := m.Find(Small, "default", 0), m.Find(Large, "default", 0)
	m.Ratio(runner.Target{ID: "P6", What: "CPU of server and database per like, many rows over few", Bound: 1.15}, many, few, serverAndDatabase)
	m.Ratio(runner.Target{ID: "P6", What: "P99 of a count, many rows over few", Bound: 1.25}, many, few, runner.Extra("count_p99_ms"))
	m.Ratio(runner.Target{ID: "P6", What: "P99 of has_liked, many rows over few", Bound: 1.25}, many, few, runner.Extra("has_p99_ms"))
	c := m.Find(Cycle, "default", 0)
	if c == nil || len(c.Samples) == 0 {
		return
	}
	note := fmt.Sprintf("the first %.0f s after a checkpoint, in which most pages are written whole: more than over a whole cycle; the last quarter alone: %.0f B",
		c.Samples[0].Extra["seconds"], c.Samples[0].Extra["last_wal_bytes"])
	m.Absolute(runner.Target{ID: "P6", What: "log per like, default workload", Unit: "B", Bound: 300, Note: note}, c, func(s runner.Sample) float64 { return s.WAL })
}

// reads checks the cost, latency and rate of reading counts. The goal for CPU cost is meant for tier 2, which has a
// cache. This tier 1 benchmark shows it only for comparison.
func (m *measures) reads() {
	page, one := m.Find(Counts, "default", 0), m.Find(Count, runner.Hot, 0)
	m.Ratio(runner.Target{ID: "P8", What: "CPU of a page of 50 counts over one count", Bound: 1.5, Note: "a goal of tier 2, where reads are cached"}, page, one, serverAndDatabase)
	m.Absolute(runner.Target{ID: "P8", What: "P99 of a page of 50 counts, closed loop", Unit: "ms", Bound: 15}, page, runner.P99)
	m.Absolute(runner.Target{ID: "P8", What: "counts per second in pages of 50", Unit: "/s", AtLeast: true, Bound: 1e6}, page, func(s runner.Sample) float64 { return 50 * s.Rate })
}

// others compares likectl with Redis and PocketBase.
func (m *measures) others() {
	for _, t := range []runner.Traffic{runner.Hot, runner.Uniform} {
		redis := m.Find(RedisAlways, t, 0)
		m.Ratio(runner.Target{ID: "P15", What: "interface, " + string(t) + ", over Redis with appendfsync always", AtLeast: true, Bound: 1}, m.Find(Interface, t, 0), redis, runner.Rate)
		m.Ratio(runner.Target{ID: "P15", What: "likes:batch, " + string(t) + ", over Redis with appendfsync always", AtLeast: true, Bound: 1}, m.Find(Batch, t, 0), redis, runner.Rate)
		for _, base := range []string{BaseDurable, BaseShipped} {
			m.Ratio(runner.Target{ID: "P15", What: "HTTP, " + string(t) + ", over " + base, AtLeast: true, Bound: 3}, m.Find(HTTP, t, 0), m.Find(base, t, 0), runner.Rate)
		}
	}
	m.Ratio(runner.Target{ID: "P15", What: "counts of a hot item over HTTP, over PocketBase", AtLeast: true, Bound: 10}, m.Find(Count, runner.Hot, 0), m.Find(BaseCount, runner.Hot, 0), runner.Rate)
}

// generator checks the load generator's own speed.
func (m *measures) generator() {
	m.Ratio(runner.Target{ID: "P14", What: "CPU of the load generator per request over a raw socket client", Bound: 1.5}, m.Find(Load, "", 0), m.Find(Raw, "", 0),
		func(s runner.Sample) float64 { return s.CPU[runner.Own] })
	m.Absolute(runner.Target{ID: "P14", What: "the generator's own lateness at 20,000/s, P99", Unit: "ms", Bound: 0.2}, m.Find(LoadAtRate, "", 0),
		runner.Extra("late_p99_ms"))
}
