package main

import (
	"fmt"

	"likectl/benchmarks/runner"
)

// servers is the CPU time of all processes but the load generator.
var servers = runner.CPU(processes...)

func atLeast(id, what string, bound float64) runner.Target {
	return runner.Target{ID: id, What: what, AtLeast: true, Bound: bound}
}

func atMost(id, what string, bound float64) runner.Target {
	return runner.Target{ID: id, What: what, Bound: bound}
}

func in(unit string, t runner.Target) runner.Target {
	t.Unit = unit
	return t
}

// verdicts judges the cases of a run.
type verdicts struct{ runner.Judge }

func (v *verdicts) of(system string, load runner.Traffic) *runner.Case {
	return v.Find(system, load, 0)
}

// judge holds what was measured against the targets.
func judge(cases []*runner.Case, o options) []runner.Target {
	v := &verdicts{runner.Judge{Cases: cases}}
	v.loads()
	v.log(o)
	v.imports(o)
	for _, tier := range tiers {
		name := tierName(tier) + openLoop
		v.latency("a like", writeLimit[tier], v.of(name, runner.Spread))
		v.latency("a count", readLimit[tier], v.of(name, count))
	}
	v.Absolute(in("MB", atMost("L14", "Redis memory for a million cached counts", 100)), v.of(tierName(2)+spaceSuffix, cacheBytes), runner.Extra(perMillion))
	for _, tier := range sizedTiers {
		few, many := sized(tier, o.scaled(fewEdges)), sized(tier, o.scaled(manyEdges))
		v.Ratio(atMost("size", "all CPU per like", 1.3), v.of(many, batch), v.of(few, batch), servers)
		v.Ratio(atMost("size", "P99 of a page", 1.3), v.of(many, page), v.of(few, page), runner.P99)
	}
	return v.Targets
}

// loads is L1 to L6.
func (v *verdicts) loads() {
	overTier1 := func(t runner.Target, tier int, load runner.Traffic, of runner.Measure) {
		v.Ratio(t, v.of(tierName(tier), load), v.of(tierName(1), load), of)
	}
	v.Ratio(atLeast("L1", "rate of single likes over the route that does nothing", 0.75), v.of(tierName(1), runner.Hot), v.of(tierName(1), healthz), runner.Rate)
	v.Ratio(atLeast("L2", "rate of batches over durable Redis", 1.5), v.of(tierName(1), batch), v.of(redisAlways, runner.Spread), runner.Rate)
	for _, tier := range tiers[1:] {
		overTier1(atLeast("L3", "rate of warm pages", 2.5), tier, page, runner.Rate)
	}
	for _, tier := range tiers[1:] {
		overTier1(atLeast("L4", "rate of has_liked", 1.5), tier, has, runner.Rate)
		v.Absolute(in("%", atLeast("L4", "answers without a database", 90)), v.of(tierName(tier), has), runner.Extra(withoutDatabase))
	}
	for _, load := range []runner.Traffic{runner.Spread, batch} {
		overTier1(atMost("L5", "all CPU per like", 1.3), 2, load, servers)
	}
	for _, load := range []runner.Traffic{runner.Spread, batch} {
		overTier1(atMost("L6", "Postgres CPU per like", 0.8), 3, load, runner.CPU(database))
	}
}

// log is L7 and L8.
func (v *verdicts) log(o options) {
	for _, tier := range tiers[2:] {
		v.Ratio(atLeast("L7", "rate at which batches are accepted", 1.5), v.of(tierName(tier)+alone, batch), v.of(tierName(1)+alone, batch), runner.Rate)
		v.Absolute(in("ms", atMost("L7", "P99 from append to count at 70 % of the knee", 250)), v.of(tierName(tier)+openLoop, batch), runner.Extra(countedIn))
	}
	what := fmt.Sprintf("rate at which likes are applied, %g of a core for each database", o.quota)
	v.Ratio(atLeast("L8", what, 1.8), v.of(scaledOut(2), batch), v.of(scaledOut(1), batch), runner.Rate)
	v.Ratio(atLeast("L8", what, 3.2), v.of(scaledOut(4), batch), v.of(scaledOut(1), batch), runner.Rate)
}

// imports is L12.
func (v *verdicts) imports(o options) {
	few, many := lines(o.scaled(fewLines)), lines(o.scaled(manyLines))
	for _, into := range []string{intoEmbedded, intoPostgres} {
		v.Ratio(atMost("L12", "time for ten times the lines", 12), v.of(into, many), v.of(into, few), runner.Extra(seconds))
	}
	v.Ratio(atLeast("L12", "rate over COPY", 0.4), v.of(intoPostgres, many), v.of(byCopy, many), runner.Rate)
}

// latency is a line of L13. Without a knee it is missed, whatever the P99 at the lowest rate.
func (v *verdicts) latency(of string, limit float64, c *runner.Case) {
	if c == nil {
		return
	}
	t, found := in("ms", atMost("L13", "P99 of "+of+" at 70 % of the knee", limit)), c.Median(runner.Extra(knee))
	if t.Note = "knee at " + runner.Digits(found) + "/s"; found == 0 {
		t.Note = "no knee, at " + runner.Digits(c.Median(runner.Rate)) + "/s"
	}
	v.Absolute(t, c, runner.P99)
	last := &v.Targets[len(v.Targets)-1]
	last.Pass = last.Pass && found > 0
}
