package main

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"likectl/benchmarks/baseline"
	"likectl/benchmarks/runner"
)

// part is cases whose rounds are interleaved, and a section of the report.
type part struct {
	name, about string
	// optional parts are too slow for the default run.
	optional bool
	// rounds is the most that it has.
	rounds  int
	timeout time.Duration
	cases   []*runner.Case
}

// measure is the body of a case.
type measure = func(ctx context.Context, d time.Duration) (runner.Sample, error)

func (p *part) add(system string, load runner.Traffic, stage runner.Stage, run measure) {
	p.cases = append(p.cases, &runner.Case{System: system, Traffic: load, Stage: stage, Run: run})
}

// tiers are all that there are.
var tiers = []int{1, 2, 3, 4, 5}

// Systems and variants of a tier, as they are called in results.
const (
	pgbench     = "pgbench"
	redisAlways = "Redis always"
	openLoop    = " open loop"
	alone       = " API alone"
)

func tierName(tier int) string { return fmt.Sprint("tier ", tier) }

// parts returns all parts in the order in which they run. They start nothing yet.
func (l *lab) parts() []part {
	systems := make([]*system, len(tiers))
	for i, tier := range tiers {
		systems[i] = l.system(fmt.Sprint("tier", tier), tier, population)
	}
	return append([]part{
		l.loads(systems), l.latency(systems), l.space(systems[0], systems[1]),
		l.accept(systems), // the last on these systems: it leaves their logs unapplied
		l.scaleOut(), l.imports(), l.shards(), l.moves(),
	}, l.size()...)
}

// loads is the five loads at each tier, with the peers next to tier 1.
func (l *lab) loads(systems []*system) part {
	p := part{name: "loads", rounds: l.rounds, timeout: 90 * time.Second, about: fmt.Sprintf(
		`Closed loop. *hot*: single likes of one item, from %d connections. *spread*: the same over %s items, of which %d take half.
*batch*: 50 such likes a request, from %d connections. Every like is a new user's first, sent with a service token.
*page*: 50 counts by GET without a token, after every count has been read; all items have likes. *has*: has_liked for 50 items,
with the tokens of %s users who have 20 to 200 likes each; from tier 4 on for 10 s, in which each user's likes are
read once. *healthz* is the route that does nothing. The reads come first, so in every round the liked items have their counts in Redis.

From tier 3 on, the rate and the CPU time include working off the backlog; *accepted_per_s* does not. A run sends only as many
likes as the tier counts in the length of a run. Tier 5 is one region, without a mirror. Scheduled reconciliation is off.
The substitute images run Kafka and Cassandra without Java's optimising compiler.
*pgbench* inserts the like and updates the counter in one transaction. *Redis always* is a Lua script with appendfsync always.`,
		singles, runner.Digits(runner.SpreadItems), runner.Popular, batches, runner.Digits(activeUsers))}
	for _, peer := range []struct {
		traffic runner.Traffic
		clients int // the best numbers that benchmarks/peers finds
	}{{runner.Hot, 4}, {runner.Spread, 16}} {
		p.add(pgbench, peer.traffic, l, func(ctx context.Context, d time.Duration) (runner.Sample, error) {
			pg, err := use(ctx, l, "peer", baseline.OpenPostgres)
			if err != nil {
				return runner.Sample{}, err
			}
			s, err := pg.Pgbench(ctx, baseline.TwoStatements(), peer.traffic, peer.clients, d)
			s.CPU, s.Extra = map[string]float64{database: s.CPU[runner.Database], runner.Own: s.CPU[runner.Client]}, nil
			return s, err
		})
	}
	p.add(redisAlways, runner.Spread, l, func(ctx context.Context, d time.Duration) (runner.Sample, error) {
		r, err := use(ctx, l, redisAlways, func(ctx context.Context) (*baseline.Redis, error) { return baseline.OpenRedis(ctx, "always") })
		if err != nil {
			return runner.Sample{}, err
		}
		s, err := r.Direct(ctx, runner.Spread, singles, d)
		s.CPU = map[string]float64{cache: s.CPU[runner.Database], runner.Own: s.CPU[runner.Own]}
		return s, err
	})
	for _, s := range systems {
		name := tierName(s.tier)
		if s.tier == 1 {
			p.add(name, healthz, s, s.healthz)
		}
		p.add(name, page, s, s.pages)
		p.add(name, has, s, s.has)
		for _, load := range []runner.Traffic{runner.Hot, runner.Spread, batch} {
			p.add(name, load, s, s.flatOut(load))
		}
	}
	return p
}

// accept is what the API takes when no aggregator competes for the cores.
func (l *lab) accept(systems []*system) part {
	p := part{name: "API alone", rounds: l.rounds, timeout: time.Minute, about: "The load *batch*, with `--roles api` and no aggregator. " +
		"From tier 3 on these likes stay in Kafka, so their counts are not checked."}
	for _, s := range slices.Delete(slices.Clone(systems), 1, 2) {
		p.add(tierName(s.tier)+alone, batch, apiAlone{s}, func(ctx context.Context, d time.Duration) (runner.Sample, error) {
			return s.flatOut(batch)(ctx, max(time.Second, d*2/3))
		})
	}
	return p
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
