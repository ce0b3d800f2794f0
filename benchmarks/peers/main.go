// Command peers compares likectl's tier 1 with common alternatives: plain Postgres in several ways, a naive
// handler in front of Postgres, PocketBase and Redis. All run on this machine, with the same durability, in
// interleaved rounds.
//
//	make bench-peers           # everything: some 20 minutes
//	make bench-peers SHORT=1   # to see that it works: less than 4 minutes
//
// Every round starts from empty tables. After a round, the counts are checked against the edges, and the edges against
// the acknowledged likes. If anything differs, no result is published. The result includes the durability settings that
// the servers report.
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

// options holds the parsed command line.
type options struct {
	full bool
	only *regexp.Regexp
	// out is the folder of the results.
	out string
}

func main() {
	if len(os.Args) == 4 && os.Args[1] == "front" {
		process.Main("peers", func(ctx context.Context) error { return front(ctx, os.Args[2], os.Args[3]) })
	}
	var o options
	only := flag.String("only", "", "measure the cases alone whose names match this `expression`")
	flag.BoolVar(&o.full, "full", false, "measure for some 20 minutes; without it each case runs for a second, to see that it works")
	flag.StringVar(&o.out, "out", "benchmarks/results", "`folder` of the results")
	flag.Parse()
	var err error
	if o.only, err = regexp.Compile(*only); err != nil || flag.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "peers: want flags alone, and an expression after -only:", err)
		os.Exit(2)
	}
	process.Main("peers", func(ctx context.Context) error { return run(ctx, o) })
}

// run measures everything and stores the result.
func run(ctx context.Context, o options) (err error) {
	p := shortPlan()
	if o.full {
		p = fullPlan()
	}
	p.only = o.only
	r := Report{Report: runner.NewReport(p.rounds, p.length), Full: o.full}
	if err := os.MkdirAll(o.out, 0o755); err != nil { //nolint:gosec // the results are public
		return err // fail before the long run
	}
	l, err := openLab(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	r.Settings, r.Fdatasync = l.settings, l.fdatasync
	if r.Cases, err = p.measure(ctx, l, os.Stderr); err != nil {
		return fmt.Errorf("nothing is published: %w", err)
	}
	r.Took = time.Since(r.Started).Seconds()
	text := r.markdown()
	_, err = os.Stdout.WriteString(text)
	return errors.Join(err, runner.Store(filepath.Join(o.out, r.name()), text, r))
}
