package main

import (
	"context"
	"io"
	"regexp"
	"slices"
	"time"

	"likectl/benchmarks/harness/baseline"
	"likectl/benchmarks/harness/runner"
)

// Names of the measured systems, as they appear in the results.
const (
	TwoStatements = "pgbench two statements"
	OneStatement  = "pgbench one statement"
	Trigger       = "pgbench trigger"
	Recount       = "pgbench recount"
	Naive         = "naive handler"
	BaseDurable   = "PocketBase durable"
	BaseShipped   = "PocketBase as shipped"
	BaseCount     = "PocketBase count"
	RedisAlways   = "Redis always"
	RedisEvery    = "Redis everysec"
	FrontAlways   = "Redis always over HTTP"
	FrontEvery    = "Redis everysec over HTTP"
	Interface     = "likectl interface"
	HTTP          = "likectl HTTP"
	Batch         = "likectl likes:batch"
	Count         = "likectl count"
	Counts        = "likectl counts of 50"
)

// plan says what is measured, and for how long.
type plan struct {
	only *regexp.Regexp
	// length is how long a case runs in each round.
	// scan is how long a case runs during the search for the best number of clients.
	length, scan time.Duration
	rounds       int
	// stored is the number of likes in the database whose counts are read.
	stored int64
}

// shortPlan is a smoke test. Its numbers are not meaningful.
func shortPlan() plan {
	return plan{length: 600 * time.Millisecond, scan: time.Second, rounds: 1, stored: 200_000}
}

// fullPlan is the plan for real measurements. It has six rounds, because a 95% confidence interval for a median needs
// at least six samples.
func fullPlan() plan {
	return plan{length: 2 * time.Second, scan: 2 * time.Second, rounds: 6, stored: 10_000_000}
}

// scanned returns cases that run each Postgres scheme with 1, 4, 16 and 64 clients, to find the best number. They run
// once, before the main rounds. Only the fastest case and the case with 64 clients are then measured again.
func (l *lab) scanned() []*runner.Case {
	clients := [...]int{1, 4, 16, 64}
	var all []*runner.Case
	for _, s := range []struct {
		name string
		of   baseline.Scheme
		on   []runner.Traffic
	}{
		{TwoStatements, baseline.TwoStatements(), []runner.Traffic{runner.Hot, runner.Uniform, runner.Zipf}},
		{OneStatement, baseline.OneStatement(), []runner.Traffic{runner.Hot, runner.Uniform, runner.Zipf}},
		{Trigger, baseline.Triggers(), []runner.Traffic{runner.Hot, runner.Uniform}},
	} {
		for _, t := range s.on {
			for _, n := range clients {
				all = append(all, &runner.Case{System: s.name, Traffic: t, Clients: n, Scan: true, Run: func(ctx context.Context, d time.Duration) (runner.Sample, error) {
					return l.pg.Pgbench(ctx, s.of, t, n, d)
				}})
			}
		}
	}
	return all
}

// fixed returns the cases whose number of clients is chosen in advance. They run in every round.
func (l *lab) fixed(many *preloadedDB) []*runner.Case {
	var all []*runner.Case
	add := func(system string, t runner.Traffic, n int, run func(ctx context.Context, d time.Duration) (runner.Sample, error)) {
		all = append(all, &runner.Case{System: system, Traffic: t, Clients: n, Run: run})
	}

	// Single likes through likectl.
	for _, t := range []runner.Traffic{runner.Hot, runner.Uniform, runner.Zipf} {
		for _, n := range []int{256, 1024} {
			add(Interface, t, n, func(ctx context.Context, d time.Duration) (runner.Sample, error) { return l.inProcess(ctx, t, n, d) })
		}
		for _, n := range []int{64, 256} {
			add(HTTP, t, n, func(ctx context.Context, d time.Duration) (runner.Sample, error) { return l.overHTTP(ctx, t, n, 1, d) })
		}
	}

	// Batches, and the systems that likectl is compared with.
	for _, t := range []runner.Traffic{runner.Hot, runner.Uniform} {
		add(Batch, t, 16, func(ctx context.Context, d time.Duration) (runner.Sample, error) {
			return l.overHTTP(ctx, t, 16, 50, d)
		})
		add(Recount, t, 16, func(ctx context.Context, d time.Duration) (runner.Sample, error) {
			return l.pg.Pgbench(ctx, baseline.Recount(), t, 16, d)
		})
		add(Naive, t, 64, func(ctx context.Context, d time.Duration) (runner.Sample, error) { return l.naive(ctx, t, 64, d) })
		add(BaseDurable, t, 64, func(ctx context.Context, d time.Duration) (runner.Sample, error) {
			return l.baseLikes(ctx, durable, t, 64, d)
		})
		add(BaseShipped, t, 64, func(ctx context.Context, d time.Duration) (runner.Sample, error) {
			return l.baseLikes(ctx, asShipped, t, 64, d)
		})
		for _, n := range []int{64, 256} {
			add(RedisAlways, t, n, func(ctx context.Context, d time.Duration) (runner.Sample, error) {
				return l.always.Direct(ctx, t, n, d)
			})
		}
		add(RedisEvery, t, 256, func(ctx context.Context, d time.Duration) (runner.Sample, error) {
			return l.everysec.Direct(ctx, t, 256, d)
		})
		add(FrontAlways, t, 64, func(ctx context.Context, d time.Duration) (runner.Sample, error) {
			return l.behindFront(ctx, l.always, t, 64, d)
		})
		add(FrontEvery, t, 64, func(ctx context.Context, d time.Duration) (runner.Sample, error) {
			return l.behindFront(ctx, l.everysec, t, 64, d)
		})
	}

	// Reads.
	add(BaseCount, runner.Hot, 64, func(ctx context.Context, d time.Duration) (runner.Sample, error) { return l.baseCount(ctx, 64, d) })
	add(Count, runner.Hot, 64, func(ctx context.Context, d time.Duration) (runner.Sample, error) {
		return l.measureCounts(ctx, *many, false, 64, d)
	})
	add(Counts, "default", 64, func(ctx context.Context, d time.Duration) (runner.Sample, error) {
		return l.measureCounts(ctx, *many, true, 64, d)
	})
	return all
}

// wanted returns the cases whose names match the -only flag.
func (p *plan) wanted(all []*runner.Case) []*runner.Case {
	return slices.DeleteFunc(all, func(c *runner.Case) bool { return !p.only.MatchString(c.Name()) })
}

// measure runs the whole benchmark. It searches for the best numbers of clients, preloads a database, and runs
// the rounds.
func (p *plan) measure(ctx context.Context, l *lab, progress io.Writer) ([]*runner.Case, error) {
	run := func(cases []*runner.Case, rounds int, d time.Duration) error {
		return runner.Rounds{N: rounds, Length: d, Timeout: 5 * time.Minute, Progress: progress}.Run(ctx, cases)
	}
	scan := p.wanted(l.scanned())
	if err := run(scan, 1, p.scan); err != nil {
		return nil, err
	}
	var many preloadedDB
	rounds := slices.Concat(best(scan), p.wanted(l.fixed(&many)))
	readsCounts := func(c *runner.Case) bool { return c.System == Count || c.System == Counts }
	if slices.ContainsFunc(rounds, readsCounts) {
		var err error
		many, err = l.preload(ctx, p.stored)
		if err != nil {
			return nil, err
		}
	}
	if err := run(rounds, p.rounds, p.length); err != nil {
		return nil, err
	}
	return append(scan, rounds...), nil
}

// best selects cases from the search for the best number of clients. For each combination of system and traffic, it
// returns the fastest case and the case with the most clients.
func best(scan []*runner.Case) []*runner.Case {
	var out []*runner.Case
	take := func(c *runner.Case) {
		out = append(out, &runner.Case{System: c.System, Traffic: c.Traffic, Clients: c.Clients, Run: c.Run})
	}
	for i := 0; i < len(scan); {
		from := i
		for i < len(scan) && scan[i].System == scan[from].System && scan[i].Traffic == scan[from].Traffic {
			i++
		}
		group := scan[from:i]
		top := slices.MaxFunc(group, func(a, b *runner.Case) int { return int(a.Median(runner.Rate) - b.Median(runner.Rate)) })
		take(top)
		if last := group[len(group)-1]; last != top {
			take(last)
		}
	}
	return out
}
