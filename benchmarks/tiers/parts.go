package main

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"time"

	"likectl/benchmarks/harness/runner"
)

// part is a group of cases whose rounds are interleaved. It forms one section of the report.
type part struct {
	name, about string
	cases       []*runner.Case
	// comparison, if set, holds servers that this part shares with its neighbours.
	comparison *comparison
}

// measure runs one round of a benchmark case for the duration d.
type measure = func(ctx context.Context, d time.Duration) (runner.Sample, error)

func (p *part) add(system string, load runner.Traffic, stage runner.Stage, run measure) {
	p.cases = append(p.cases, &runner.Case{System: system, Traffic: load, Stage: stage, Run: run})
}

func tierName(tier int) string { return fmt.Sprint("tier ", tier) }

// parts returns all parts of the benchmark in running order. It starts no servers.
func (l *lab) parts() []part {
	return append(l.comparisons(), l.oldStore(), l.modelDisks(), l.stepsUp(), l.fleetCosts())
}

// selected returns the parts with the cases that -only asks for.
func selected(parts []part, only *regexp.Regexp) (wanted []part) {
	for _, p := range parts {
		p.cases = slices.DeleteFunc(p.cases, func(c *runner.Case) bool { return !only.MatchString(c.Name()) })
		if len(p.cases) > 0 {
			wanted = append(wanted, p)
		}
	}
	return wanted
}

// names lists the cases.
func names(parts []part) (text string) {
	for _, p := range parts {
		text += p.name + ":\n"
		for _, c := range p.cases {
			text += "  " + c.Name() + "\n"
		}
	}
	return text
}
