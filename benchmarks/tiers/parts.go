package main

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"likectl/benchmarks/runner"
)

// part is a group of cases whose rounds are interleaved. It forms one section of the report.
type part struct {
	name, about string
	// optional means that the part is too slow for the default run.
	optional bool
	// rounds limits the part's number of rounds.
	rounds  int
	timeout time.Duration
	cases   []*runner.Case
	// comparison, if set, holds servers that this part shares with its neighbours.
	comparison *comparison
}

// Numbers of rounds. More rounds average out changes in the machine's speed, but only the quick parts have time for many.
const fewRounds, someRounds, manyRounds, mostRounds = 3, 5, 7, 15

// measure runs one round of a benchmark case for the duration d.
type measure = func(ctx context.Context, d time.Duration) (runner.Sample, error)

func (p *part) add(system string, load runner.Traffic, stage runner.Stage, run measure) {
	p.cases = append(p.cases, &runner.Case{System: system, Traffic: load, Stage: stage, Run: run})
}

// tiers lists every tier.
var tiers = []int{1, 2, 3, 4, 5}

// Systems and variants of a tier, as they are called in results.
const (
	pgbench     = "pgbench"
	redisAlways = "Redis always"
	openLoop    = " open loop"
)

func tierName(tier int) string { return fmt.Sprint("tier ", tier) }

// parts returns all parts of the benchmark in running order. It starts no servers.
func (l *lab) parts() []part {
	systems := make([]*system, len(tiers))
	for i, tier := range tiers {
		systems[i] = l.system(fmt.Sprint("tier", tier), tier, population)
	}
	return slices.Concat(l.comparisons(), l.sites(), []part{
		l.pages(systems), l.likes(systems), l.otherLoads(systems), l.edgeStores(systems[2], systems[3]), l.fleetCosts(systems[3]),
		l.latency(systems), l.distance(), l.space(systems[0]), l.scaleOut(), l.imports(), l.shards(), l.moves(), l.oldStore(),
	}, l.size())
}

// selected returns the parts with the cases that -only asks for.
func selected(parts []part, only *regexp.Regexp) (wanted []part) {
	for _, p := range parts {
		p.cases = slices.DeleteFunc(p.cases, func(c *runner.Case) bool { return !only.MatchString(c.Name()) })
		if len(p.cases) > 0 && (!p.optional || strings.Contains(only.String(), p.name)) {
			wanted = append(wanted, p)
		}
	}
	return wanted
}

// names lists the cases.
func names(parts []part) (text string) {
	for _, p := range parts {
		text += p.name + map[bool]string{true: " (optional)"}[p.optional] + ":\n"
		for _, c := range p.cases {
			text += "  " + c.Name() + "\n"
		}
	}
	return text
}
