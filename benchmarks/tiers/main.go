// Command tiers compares the tiers with a hand-written SQL service, on real servers on this machine.
// benchmarks/README.md describes the method.
//
//	go run ./benchmarks/tiers -list                        # the names of the cases
//	go run ./benchmarks/tiers -only 'large, tier 2, feed'  # one case
//
// If a case fails, the report shows its result as missing. If a count is wrong, no report is written.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"likectl/benchmarks/harness/process"
	"likectl/benchmarks/harness/runner"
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
	redisCluster  bool
	// javaWarmup is roughly how long a new JVM under load needs to finish its JIT compilation.
	javaWarmup time.Duration
	// scale multiplies the sizes of the datasets.
	scale float64
	// visitRate is the number of requests a second on the old store.
	visitRate float64
}

// scaled multiplies n by the value of the -scale flag.
func (o options) scaled(n int) int { return int(float64(n) * o.scale) }

func main() {
	o := options{only: regexp.MustCompile("")}
	flag.DurationVar(&o.length, "length", 3*time.Second, "how long each case measures in a round")
	flag.IntVar(&o.rounds, "rounds", 3, "how often each case runs")
	flag.TextVar(o.only, "only", o.only, "run the cases whose names match this `regexp`")
	flag.BoolVar(&o.list, "list", false, "print the names of all cases")
	flag.StringVar(&o.out, "out", "", "store the result as `PATH`.md and .json, and a plot of the steps as .png")
	flag.StringVar(&o.profile, "profile", "", "store a CPU profile of each likectl process, and Redis's command statistics, for each closed-loop run in this `folder`")
	flag.Float64Var(&o.scale, "scale", 1, "multiplies the sizes of the datasets; use 0.02 to see that a case works")
	flag.Float64Var(&o.visitRate, "visit-rate", 300, "`requests` a second on the old store")
	flag.StringVar(&o.binary, "likectl", "", "measure this `binary` instead of building one")
	flag.StringVar(&o.before, "before", "", "measure this `binary` too, as \"tier N before\"")
	flag.StringVar(&o.costs, "costs", "", "update the costs of the capacity model in this `file`, benchmarks/capacity/costs.json")
	flag.BoolVar(&o.redisCluster, "redis-cluster", false, "run each Redis as a cluster of one node")
	flag.DurationVar(&o.javaWarmup, "java-warmup", time.Minute, "how long Kafka and Cassandra are warmed up before likes are measured")
	flag.Parse()
	if flag.NArg() > 0 || o.length < time.Second || o.rounds < 1 || o.scale < 0.01 || o.visitRate < 10 {
		fmt.Fprintln(os.Stderr, "tiers: want flags only, with at least -length 1s, -rounds 1, -scale 0.01 and -visit-rate 10")
		os.Exit(2)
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
	r, err := measureAll(ctx, parts, o)
	if err != nil {
		return err
	}
	return r.publish(o)
}

func measureAll(ctx context.Context, parts []part, o options) (results, error) {
	r := results{Report: runner.NewReport(o.rounds, o.length), Command: command(), parts: parts}
	const longestStep = 90 * time.Minute // tier 4 imports and counts the old store
	rounds := runner.Rounds{N: o.rounds, Length: o.length, Timeout: longestStep, Progress: os.Stderr}
	for i, p := range parts {
		fmt.Fprintf(os.Stderr, "== %s, after %.0f s\n", p.name, time.Since(r.Started).Seconds())
		err := rounds.Run(ctx, p.cases)
		continues := err == nil && i+1 < len(parts) && parts[i+1].comparison == p.comparison
		if p.comparison != nil && !continues {
			err = errors.Join(err, p.comparison.finish(ctx))
		}
		if err != nil {
			return r, fmt.Errorf("nothing is published: %w", err)
		}
		addRatios(p.cases)
		r.Cases = append(r.Cases, p.cases...)
	}
	addPredictions(r.Cases)
	r.Took = time.Since(r.Started).Seconds()
	return r, nil
}
