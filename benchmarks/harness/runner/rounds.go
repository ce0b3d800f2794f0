// Package runner holds the code shared by benchmarks/peers and benchmarks/tiers. A case is one system under one load,
// and a round runs every case once. The package sends the load and measures the CPU time of each process. It compares
// two cases only within a round, because the machine's speed changes over time.
package runner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"time"
)

// Case is one system under one load.
type Case struct {
	System  string  `json:"system"`
	Traffic Traffic `json:"traffic"`
	Clients int     `json:"clients"`
	// Scan means that the case was measured once, to find the best number of clients.
	Scan    bool     `json:"scan,omitempty"`
	Samples []Sample `json:"samples"`
	// Missing holds the reason for each round that produced no sample.
	Missing []string `json:"missing,omitempty"`

	// Stage starts and stops the servers that the case needs. It may be nil.
	Stage Stage                                                      `json:"-"`
	Run   func(ctx context.Context, d time.Duration) (Sample, error) `json:"-"`
}

// Name describes the case by its system, traffic and number of clients.
func (c *Case) Name() string {
	name := c.System + ", " + string(c.Traffic)
	if c.Clients > 0 {
		name += fmt.Sprintf(", %d clients", c.Clients)
	}
	return name
}

// Stage is a set of servers shared by consecutive cases. Enter starts the servers, and Leave stops them.
type Stage interface {
	Enter(ctx context.Context) error
	// Leave verifies the stored counts and stops the servers. It is called even if Enter has failed. If Leave fails,
	// the samples that have not yet been verified are discarded.
	Leave(ctx context.Context) error
}

// Rounds says how cases are run.
type Rounds struct {
	N int
	// Length is how long each case runs in each round.
	Length time.Duration
	// Timeout limits each run of a case, and each call of a Stage method.
	Timeout  time.Duration
	Progress io.Writer
}

// caseRun is one run of a case, in a given round.
type caseRun struct {
	*Case

	round int
}

// Run runs all cases N times. It reverses their order after each round, so that changes in machine speed affect all
// cases equally. If a case fails, Run adds the reason to Case.Missing and continues. It returns an error only for wrong
// counts (ErrWrong), or if the context ends.
func (r Rounds) Run(ctx context.Context, cases []*Case) error {
	order := slices.Clone(cases)
	rest := make([]caseRun, 0, r.N*len(cases))
	for round := range r.N {
		for _, c := range order {
			rest = append(rest, caseRun{c, round})
		}
		slices.Reverse(order)
	}
	for len(rest) > 0 {
		stage, n := rest[0].Stage, 1
		for n < len(rest) && stage != nil && rest[n].Stage == stage && rest[n].round == rest[0].round {
			n++
		}
		if err := r.visit(ctx, rest[:n]); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

// visit starts a Stage, runs consecutive cases that share it, and stops it.
func (r Rounds) visit(ctx context.Context, cases []caseRun) error {
	began := time.Now()
	say := func(c caseRun, text string) {
		_, _ = fmt.Fprintf(r.Progress, "%d/%d %5.1f s  %-38s %s\n", c.round+1, r.N, time.Since(began).Seconds(), c.Name(), text)
		began = time.Now()
	}

	stage := cases[0].Stage
	var stageErr error
	if stage != nil {
		stageErr = r.try(ctx, stage.Enter)
	}

	samples := make([]Sample, len(cases))
	errs := make([]error, len(cases))
	for i, c := range cases {
		if stageErr != nil || ctx.Err() != nil {
			break
		}
		errs[i] = r.try(ctx, func(ctx context.Context) (err error) {
			samples[i], err = c.Run(ctx, r.Length)
			return err
		})
		if errs[i] == nil {
			say(c, samples[i].String())
		}
	}

	// Leave verifies the counts, so no sample is kept before it has succeeded.
	if stage != nil {
		stageErr = errors.Join(stageErr, r.try(ctx, stage.Leave))
	}
	for i, c := range cases {
		switch err := errors.Join(errs[i], stageErr); {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, ErrWrong):
			return fmt.Errorf("%s: %w", c.Name(), err)
		case err != nil:
			say(c, "MISSING: "+err.Error())
			c.Missing = append(c.Missing, fmt.Sprintf("round %d: %.300s", c.round+1, strings.Join(strings.Fields(err.Error()), " ")))
		default:
			samples[i].Round = c.round
			c.Samples = append(c.Samples, samples[i])
		}
	}
	return nil
}

// try runs a step with the timeout, and converts a panic into an error.
func (r Rounds) try(ctx context.Context, step func(context.Context) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return step(ctx)
}

// String formats the sample as a line of progress output.
func (s Sample) String() string {
	list := func(m map[string]float64) (text string) {
		for _, name := range slices.Sorted(maps.Keys(m)) {
			text += " " + name + "=" + Digits(m[name])
		}
		return text
	}
	return fmt.Sprintf("%9s/s  P99 %s ms  CPU µs:%s %s", Digits(s.Rate), Digits(s.P99), list(s.CPU), list(s.Extra))
}
