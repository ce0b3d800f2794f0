// Command tiers compares all five tiers with each other and with plain Postgres and Redis. It runs real servers
// on this machine, and checks the results against the performance goals.
//
//	make bench-tiers                                            # everything but the optional parts
//	go run ./benchmarks/tiers -only 'tier 2 product, feed'      # one case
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
	"path/filepath"
	"regexp"
	"time"

	"likectl/benchmarks/process"
	"likectl/benchmarks/runner"
)

// options are the flags.
type options struct {
	length  time.Duration
	rounds  int
	only    *regexp.Regexp
	list    bool
	out     string
	profile string
	// scale multiplies the sizes of import files, preloaded stores and Kafka backlogs.
	scale float64
	// quota is the fraction of a core that each database gets in the scale-out benchmark.
	quota float64
}

// scaled multiplies n by the value of the -scale flag.
func (o options) scaled(n int) int { return int(float64(n) * o.scale) }

func main() {
	o := options{only: regexp.MustCompile("")}
	flag.DurationVar(&o.length, "length", 3*time.Second, "how long each case measures in a round")
	flag.IntVar(&o.rounds, "rounds", mostRounds, "the most rounds; slow parts have fewer")
	flag.Func("only", "run the cases whose names match this `regexp`; an optional part runs if the regexp contains its name", func(text string) (err error) {
		o.only, err = regexp.Compile(text)
		return err
	})
	flag.BoolVar(&o.list, "list", false, "print the names of all cases")
	flag.StringVar(&o.out, "out", "", "store the result as `PATH`.md, .json and .png; without -only the default is benchmarks/results/tiers")
	flag.StringVar(&o.profile, "profile", "", "store a CPU profile of each likectl process for each closed-loop run in this `folder`")
	flag.Float64Var(&o.scale, "scale", 1, "multiplies the sizes of imports, backlogs and large stores; use 0.05 to see that they work")
	flag.Float64Var(&o.quota, "quota", 0.1, "`cores` of each database in the part scale-out, 0.1 or more")
	flag.Parse()
	if flag.NArg() > 0 || o.length < time.Second || o.rounds < 1 || o.scale < 0.01 || o.quota < 0.1 {
		fmt.Fprintln(os.Stderr, "tiers: want flags only, with at least -length 1s, -rounds 1, -scale 0.01 and -quota 0.1")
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
	r := runner.NewReport(o.rounds, o.length)
	defer func() { err = errors.Join(err, l.Close()) }()
	if err := l.open(ctx); err != nil {
		return err
	}
	for _, p := range parts {
		fmt.Fprintf(os.Stderr, "== %s, after %.0f s\n", p.name, time.Since(r.Started).Seconds())
		rounds := runner.Rounds{N: min(p.rounds, o.rounds), Length: o.length, Timeout: p.timeout + 2*javaWarmup, Progress: os.Stderr}
		if err := rounds.Run(ctx, p.cases); err != nil {
			return fmt.Errorf("nothing is published: %w", err)
		}
		r.Cases = append(r.Cases, p.cases...)
	}
	r.Took, r.Targets = time.Since(r.Started).Seconds(), judge(r.Cases, o)
	text := markdown(&r, parts, o)
	if _, err := os.Stdout.WriteString(text); err != nil || o.out == "" {
		return err
	}
	return errors.Join(runner.Store(o.out, text, r), storePlot(o.out+".png", r.Cases))
}
