// Command tiers compares all five tiers with each other and with plain Postgres and Redis. It runs real servers
// on this machine, and checks the results against the performance goals.
//
//	make bench-tiers                                            # everything but the optional parts
//	go run ./benchmarks/tiers -only 'large, tier 2, feed'       # one case
//	go run ./benchmarks/tiers -only 'tier 3, batch' -profile p  # with CPU profiles
//	go run ./benchmarks/tiers -list                             # the names of the cases
//
// While a case runs, the servers that it does not need are paused. The exception is systems that are compared with
// each other, which stay up together. If a case fails, the report shows its result as missing.
//
// After writes, the stored counts are compared with the edges, and the edges with the acknowledged likes. If anything
// differs, no report is written.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"likectl/benchmarks/process"
	"likectl/benchmarks/runner"
)

// options are the flags.
type options struct {
	length        time.Duration
	rounds        int
	only          *regexp.Regexp
	list          bool
	out           string
	profile       string
	binary, costs string
	before        string
	merge, repeat bool
	redisCluster  bool
	// javaWarmup is roughly how long a new JVM under load needs to finish its JIT compilation.
	javaWarmup time.Duration
	// scale multiplies the sizes of import files, preloaded stores and Kafka backlogs.
	scale float64
	// quota is the fraction of a core that each database gets in the scale-out benchmark.
	quota float64
	// visitRate is the number of requests a second of mixed in the parts old, visits, restart and views.
	visitRate float64
}

// scaled multiplies n by the value of the -scale flag.
func (o options) scaled(n int) int { return int(float64(n) * o.scale) }

func main() {
	o := options{only: regexp.MustCompile("")}
	flag.DurationVar(&o.length, "length", 3*time.Second, "how long each case measures in a round")
	flag.IntVar(&o.rounds, "rounds", mostRounds, "the most rounds; slow parts have fewer")
	flag.TextVar(o.only, "only", o.only, "run the cases whose names match this `regexp`; an optional part runs if the regexp contains its name")
	flag.BoolVar(&o.list, "list", false, "print the names of all cases")
	flag.StringVar(&o.out, "out", "", "store the result as `PATH`.md, .json and .png; without -only the default is benchmarks/results/tiers")
	flag.StringVar(&o.profile, "profile", "", "store a CPU profile of each likectl process, and Redis's command statistics, for each closed-loop run in this `folder`")
	flag.Float64Var(&o.scale, "scale", 1, "multiplies the sizes of imports, backlogs and large stores; use 0.05 to see that they work")
	flag.Float64Var(&o.quota, "quota", 0.1, "`cores` of each database in the part scale-out, 0.1 or more")
	flag.Float64Var(&o.visitRate, "visit-rate", 300, "`requests` a second in the parts old, visits, restart and views; use a quarter of sql's rate in mixed")
	flag.StringVar(&o.binary, "likectl", "", "measure this `binary` instead of building one")
	flag.StringVar(&o.before, "before", "", "measure this `binary` too, as \"tier N before\" beside the yardsticks")
	flag.StringVar(&o.costs, "costs", "", "update the costs of the capacity model in this `file`, benchmarks/capacity/costs.json")
	flag.BoolVar(&o.merge, "merge", false, "keep the other cases of the report that -out names")
	flag.BoolVar(&o.repeat, "repeat", false, "keep the stores, and measure again at each SIGUSR1; the binary may be replaced meanwhile")
	flag.BoolVar(&o.redisCluster, "redis-cluster", false, "run each Redis as a cluster of one node")
	flag.DurationVar(&o.javaWarmup, "java-warmup", time.Minute, "how long Kafka and Cassandra are warmed up before likes are measured")
	flag.Parse()
	if flag.NArg() > 0 || o.length < time.Second || o.rounds < 1 || o.scale < 0.01 || o.quota < 0.1 || o.visitRate < 10 {
		fmt.Fprintln(os.Stderr, "tiers: want flags only, with at least -length 1s, -rounds 1, -scale 0.01, -quota 0.1 and -visit-rate 10")
		os.Exit(2)
	}
	if o.out == "" && o.only.String() == "" {
		o.out = "benchmarks/results/tiers"
	}
	process.Main("tiers", func(ctx context.Context) error { return run(ctx, o) })
}

// run runs the selected cases, prints the report and saves it.
func run(ctx context.Context, o options) (err error) {
	l := newLab(o)
	parts := l.parts()
	if o.list {
		_, err := os.Stdout.WriteString(names(parts))
		return err
	}
	if parts = selected(parts, o.only); len(parts) == 0 {
		return fmt.Errorf("no case matches %q; -list prints their names", o.only)
	}
	for _, folder := range []string{filepath.Dir(o.out), filepath.Clean(o.profile)} {
		if err := os.MkdirAll(folder, 0o755); err != nil {
			return err // fail before the long run
		}
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	if err := l.open(ctx); err != nil {
		return err
	}
	again := make(chan os.Signal, 1)
	signal.Notify(again, syscall.SIGUSR1)
	defer signal.Stop(again)
	for {
		r, err := measureAll(ctx, parts, o)
		if err == nil {
			err = r.publish(o)
		}
		if !o.repeat {
			return err
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
		fmt.Fprintf(os.Stderr, "waiting; `kill -USR1 %d` measures again, and `kill %[1]d` removes the servers\n", os.Getpid())
		select {
		case <-again:
		case <-ctx.Done():
			return err
		}
	}
}

func measureAll(ctx context.Context, parts []part, o options) (results, error) {
	r := results{runner.NewReport(o.rounds, o.length), []string{command()}}
	for i, p := range parts {
		fmt.Fprintf(os.Stderr, "== %s, after %.0f s\n", p.name, time.Since(r.Started).Seconds())
		for _, c := range p.cases {
			c.Samples, c.Missing = nil, nil
		}
		err := runner.Rounds{N: min(p.rounds, o.rounds), Length: o.length, Timeout: p.timeout + 2*o.javaWarmup, Progress: os.Stderr}.Run(ctx, p.cases)
		if c := p.comparison; c != nil && (err != nil || i+1 == len(parts) || parts[i+1].comparison != c) {
			err = errors.Join(err, c.finish(ctx))
		}
		if err != nil {
			return r, fmt.Errorf("nothing is published: %w", err)
		}
		addRatios(p.cases)
		r.Cases = append(r.Cases, p.cases...)
	}
	r.Took, r.Targets = time.Since(r.Started).Seconds(), judge(r.Cases, o)
	return r, nil
}
