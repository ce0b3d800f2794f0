// Command tiers measures tiers 1 to 4 beside each other on this machine: one
// likectl of each tier by turns (at tier 3 with an aggregator beside it) over the same
// Postgres, Redis, Kafka and Cassandra, at one rate, in interleaved rounds.
//
//	make bench-tiers
//
// It prints the processor time that each process takes for a like, what the fastest
// rate is, latency at 70 % of it, and for tier 3 how long after an answer the database
// has the like and how fast an aggregator catches up. Beside them stands the API with a
// service that does nothing. Then come tier 4's hot item and filter, and migrations under load.
// After every run the counts are compared with their edges:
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
	"regexp"
	"slices"
	"strings"
	"time"

	"likectl/benchmarks/process"
)

// options are what the program is told.
type options struct {
	length time.Duration
	rounds int
	top    int
	// bottom is the lowest tier of the migrations, and imported how many likes they begin with.
	bottom, imported int
	rate             float64
	out              string
	only             *regexp.Regexp // nil: everything
}

func (o options) wants(name string) bool { return o.only == nil || o.only.MatchString(name) }

// cases are those that are wanted.
func (o options) cases() []Case {
	return slices.DeleteFunc(cases(o.top), func(c Case) bool { return !o.wants(c.name()) })
}

func main() {
	if len(os.Args) == 4 && os.Args[1] == "nothing" {
		process.Main("tiers", func(ctx context.Context) error { return serveNothing(ctx, os.Args[2], os.Args[3]) })
	}
	var o options
	flag.DurationVar(&o.length, "length", 5*time.Second, "how long each run measures")
	flag.IntVar(&o.rounds, "rounds", 3, "rounds of all cases")
	flag.IntVar(&o.top, "top", 4, "the highest `tier` that is measured")
	flag.IntVar(&o.bottom, "bottom", 1, "the lowest `tier` of the migrations")
	flag.IntVar(&o.imported, "imported", 50_000, "`likes` that are imported before the migrations")
	flag.Float64Var(&o.rate, "rate", 2000, "likes per second of the runs that compare processor time")
	flag.StringVar(&o.out, "out", "benchmarks/results", "`folder` of the result")
	flag.Func("only", "measure and print only what matches this `regexp`, such as 'hot, processor', 'spread' or 'moves'", func(text string) (err error) {
		o.only, err = regexp.Compile(text)
		return err
	})
	flag.Parse()
	if flag.NArg() > 0 || o.length < time.Second || o.rounds < 1 || o.rate <= 0 || o.bottom < 1 || o.top < o.bottom || o.top > 4 || o.imported < 1 {
		fmt.Fprintln(os.Stderr, "tiers: want flags alone: a length of 1s or more, 1 round or more, a rate above 0, a top from the bottom to 4")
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
		for _, c := range o.cases() {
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
	if err := l.publish(ctx, r); err != nil {
		return fmt.Errorf("nothing is published: %w", err)
	}
	return nil
}

// publish prints the rounds, measures and prints what is measured once, and stores a whole result.
func (l *lab) publish(ctx context.Context, r *report) error {
	var all strings.Builder
	out := io.MultiWriter(&all, os.Stdout)
	_, err := io.WriteString(out, r.markdown())
	for _, part := range []struct {
		name    string
		top     int
		measure func(context.Context, options) (string, error)
	}{{"space", 1, l.space}, {"spread", 4, l.spread}, {"moves", 2, l.moves}} {
		if err == nil && r.o.top >= part.top && r.o.wants(part.name) {
			var text string
			if text, err = part.measure(ctx, r.o); err == nil {
				_, err = io.WriteString(out, text)
			}
		}
	}
	if err != nil || r.o.only != nil {
		return err
	}
	name, text := filepath.Join(r.o.out, "tiers.md"), all.String()
	return os.WriteFile(name, []byte(text), 0o644) //nolint:gosec // results are for everybody
}
