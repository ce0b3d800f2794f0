// Command tiers measures tiers 1 to 4 beside each other on this machine: one
// likectl of each tier by turns (at tier 3 with an aggregator beside it) over the same
// Postgres, Redis, Kafka and Cassandra, at one rate, in interleaved rounds.
//
//	make bench-tiers
//
// It prints the processor time that each process takes for a like, what the fastest
// rate is, latency at 70 % of it, and for tier 3 how long after an answer the database
// has the like and how fast an aggregator catches up. Beside them stands the API with a
// service that does nothing. After every run the counts are compared with their edges:
// one difference, and nothing is published.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"likectl/benchmarks/process"
)

// options are what the program is told.
type options struct {
	length time.Duration
	rounds int
	top    int
	rate   float64
	out    string
}

func main() {
	if len(os.Args) == 4 && os.Args[1] == "nothing" {
		process.Main("tiers", func(ctx context.Context) error { return serveNothing(ctx, os.Args[2], os.Args[3]) })
	}
	var o options
	flag.DurationVar(&o.length, "length", 5*time.Second, "how long each run measures")
	flag.IntVar(&o.rounds, "rounds", 3, "rounds of all cases")
	flag.IntVar(&o.top, "top", 4, "the highest `tier` that is measured")
	flag.Float64Var(&o.rate, "rate", 2000, "likes per second of the runs that compare processor time")
	flag.StringVar(&o.out, "out", "benchmarks/results", "`folder` of the result")
	flag.Parse()
	if flag.NArg() > 0 || o.length < time.Second || o.rounds < 1 || o.rate <= 0 || o.top < 1 || o.top > 4 {
		fmt.Fprintln(os.Stderr, "tiers: want flags alone: a length of 1s or more, 1 round or more, a rate above 0, a top from 1 to 4")
		os.Exit(2)
	}
	process.Main("tiers", func(ctx context.Context) error { return run(ctx, o) })
}

// run measures everything and stores the result.
func run(ctx context.Context, o options) (err error) {
	if err := os.MkdirAll(o.out, 0o755); err != nil { //nolint:gosec // results are for everybody
		return err // better now than at the end
	}
	l, err := openLab(ctx, o.top)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	r := newReport(o)
	for round := range o.rounds {
		for _, c := range cases(o.top) {
			fmt.Fprintf(os.Stderr, "%d of %d   %s\n", round+1, o.rounds, c.name())
			m, err := l.measure(ctx, c, o)
			switch {
			case err == nil:
				r.add(c, m)
			case errors.As(err, new(emptyError)):
				r.empty = append(r.empty, fmt.Sprintf("%s, round %d: %v", c.name(), round+1, err))
			default:
				return fmt.Errorf("nothing is published: %s: %w", c.name(), err)
			}
		}
	}
	if r.space, err = l.space(ctx, 1); err != nil {
		return fmt.Errorf("nothing is published: space: %w", err)
	}
	name := filepath.Join(o.out, "tiers.md")
	text := r.markdown()
	if _, err := io.WriteString(os.Stdout, text); err != nil {
		return err
	}
	return os.WriteFile(name, []byte(text), 0o644) //nolint:gosec // results are for everybody
}
