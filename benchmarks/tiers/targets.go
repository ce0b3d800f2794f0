package main

import (
	"fmt"
	"time"

	"likectl/benchmarks/capacity"
	"likectl/benchmarks/runner"
	"likectl/benchmarks/workload"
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

// judge compares the measurements with their goals.
func judge(cases []*runner.Case, o options) []runner.Target {
	v := &verdicts{runner.Judge{Cases: cases}}
	v.sqlite()
	for _, tier := range siteTiers {
		v.day(tier)
		v.plan(tier)
		v.views(tier)
	}
	for _, dataset := range comparedDatasets {
		for _, tier := range siteTiers {
			v.comparison(dataset, tier)
		}
	}
	for _, tier := range siteTiers[2:] {
		v.Ratio(atMost("distance", "median of a like over tier 2", 1.3), v.of(distant(tier), like), v.of(distant(2), like), runner.Extra(median))
	}
	v.visits()
	v.sites()
	v.loads()
	v.log(o)
	v.imports(o)
	for _, tier := range tiers {
		name := tierName(tier) + openLoop
		v.latency("a like", writeLimit[tier], v.of(name, runner.Spread))
		v.latency("a count", readLimit[tier], v.of(name, count))
	}
	for _, tier := range sizedTiers {
		few, many := sized(tier, o.scaled(fewEdges)), sized(tier, o.scaled(manyEdges))
		v.Ratio(atMost("size", "all CPU per like", 1.3), v.of(many, batch), v.of(few, batch), servers)
		v.Ratio(atMost("size", "P99 of a page", 1.3), v.of(many, page), v.of(few, page), runner.P99)
	}
	return v.Targets
}

func (v *verdicts) day(tier int) {
	over := func(t runner.Target, base string, load runner.Traffic, of runner.Measure) {
		v.Ratio(t, v.of(compared(large, tierName(tier)), load), v.of(compared(large, base), load), of)
	}
	over(atLeast("mixed", "rate over the SQL service", []float64{1.6, 2.1, 2.1, 1.2}[tier-1]), ownSQL, mixed, runner.Rate)
	if tier == 2 || tier == 3 {
		over(atLeast("mixed", "rate over tier 1", 1.3), tierName(1), mixed, runner.Rate)
		over(atMost("mixed", "Postgres CPU over the SQL service", 0.33), ownSQL, mixed, runner.CPU(database))
	}
	const latency = "median latency over the SQL service"
	over(atMost("quiet", latency, []float64{1.3, 1.3, 1.3, 1.8}[tier-1]), ownSQL, quietMixed, runner.Extra(median))
	over(atMost("quiet", latency, []float64{1.5, 2.1, 2.8, 4}[tier-1]), ownSQL, quietLike, runner.Extra(median))
}

func (v *verdicts) sqlite() {
	over := func(t runner.Target, base string, load runner.Traffic, of runner.Measure) {
		v.Ratio(t, v.of(compared(large, onSQLite), load), v.of(compared(large, base), load), of)
	}
	over(atLeast("mixed", "rate over the SQL service", 2), ownSQL, mixed, runner.Rate)
	over(atMost("quiet", "median latency over the SQL service", 1), ownSQL, quietMixed, runner.Extra(median))
	over(atMost("import", "time for the items over Postgres", 2), tierName(1), itemImport, runner.Extra(seconds))
	over(atLeast("like", "rate over the earlier binary", 0.9), onSQLite+" before", like, runner.Rate)
}

func (v *verdicts) views(tier int) {
	name := compared(large, tierName(tier))
	v.Ratio(atMost("views", "all CPU with batches of 10 over single views", 0.4), v.of(name, batchedViews), v.of(name, singleViews), servers)
}

func (v *verdicts) visits() {
	overSQL := func(t runner.Target, load runner.Traffic, of runner.Measure) {
		v.Ratio(t, v.of(compared(large, tierName(2)), load), v.of(compared(large, ownSQL), load), of)
	}
	incomplete := func(s runner.Sample) float64 { return s.Extra[failedRequests] + s.Extra[partialFeeds] }
	overSQL(atMost("restart", "failed requests over the SQL service", 0.99), restart, runner.Extra(failedRequests))
	overSQL(atMost("restart", "failed and partial requests over the SQL service", 0.99), restart, incomplete)
	overSQL(atMost("visits", "median feed over the SQL service", 0.9), visits, runner.Extra(median))
	overSQL(atMost("visits", "Postgres CPU over the SQL service", 0.65), visits, runner.CPU(database))
}

// plan checks the capacity model against mixed. The model gets the rate and the latency of mixed, but only the CPU times of
// other loads: those of this run, or else the shipped ones.
func (v *verdicts) plan(tier int) {
	const likeShare = float64(workload.MixedLikes) / (workload.MixedLikes + workload.MixedFeeds)
	costs := capacity.Shipped()
	addCosts(costs, v.Cases)
	const what = "CPU by bench plan over the measured CPU"
	for _, t := range []runner.Target{atLeast("plan", what, 0.75), atMost("plan", what, 1.33)} {
		v.Absolute(in("x", t), v.of(compared(large, tierName(tier)), mixed), func(s runner.Sample) float64 {
			load := capacity.Load{Likes: likeShare * s.Rate, Reads: (1 - likeShare) * s.Rate}
			return capacity.Predict(costs, tier, load, time.Duration(s.P50*float64(time.Millisecond))) / servers(s)
		})
	}
}

func (v *verdicts) comparison(dataset string, tier int) {
	of := func(system string, load runner.Traffic) *runner.Case { return v.of(compared(dataset, system), load) }
	name, tier1 := tierName(tier), tierName(1)
	feeds := []float64{1.5, 3, 3, 3}
	if dataset == large {
		feeds = []float64{1.2, 2.5, 2.5, 2.5}
	}
	v.Ratio(atLeast("feed", "rate over the SQL service", feeds[tier-1]), of(name, feed), of(ownSQL, feed), runner.Rate)
	v.Ratio(atLeast("import", "rate of items over COPY", 0.25), of(name, itemImport), of(ownSQL, itemImport), runner.Rate)
	v.Absolute(in("MB", atMost("memory", "live heap", 256)), of(name, footprint), runner.Extra(liveHeap))
	if tier == 1 {
		return
	}
	v.Absolute(in("MB", atMost("memory", "Redis", 200)), of(name, footprint), runner.Extra(redisMemory))
	if dataset == large {
		v.Ratio(atMost("feed", "Postgres CPU over the SQL service", 0.2), of(name, feed), of(ownSQL, feed), runner.CPU(database))
	}
	v.Ratio(atLeast("like", "rate over tier 1", []float64{0.8, 0.65, 0.45}[tier-2]), of(name, like), of(tier1, like), runner.Rate)
	v.Ratio(atMost("like", "Redis CPU over the earlier binary", []float64{0.6, 0.6, 0.5}[tier-2]), of(name, like), of(name+" before", like), runner.CPU(cache))
	warm := of(tier1, emptyRedis) // tier 1 has no Redis to lose
	v.Ratio(atLeast("cold", "rate over a warm tier 1", 0.67), of(name, emptyRedis), warm, runner.Rate)
	v.Ratio(atLeast("cold", "rate over a warm tier 1", 0.67), of(name, newInstance), warm, runner.Rate)
	v.Ratio(atLeast("cold", "rate over a new tier 1", 0.67), of(name, newInstance), of(tier1, newInstance), runner.Rate)
}

func (v *verdicts) sites() {
	for _, tier := range siteTiers {
		of := func(setup string, load runner.Traffic) *runner.Case { return v.of(siteName(tier, setup), load) }
		for _, load := range []runner.Traffic{like, page, feed} {
			v.Ratio(atLeast(deleted, "rate after one deletion", 0.9), of(deleted, load), of(bare, load), runner.Rate)
			v.Ratio(atLeast(product, "rate with all features", 0.6), of(product, load), of(bare, load), runner.Rate)
		}
		v.Ratio(atMost("half load", "P99 of a like", 1.5), of(product, halfOf(tier)), v.of(siteName(1, product), halfOf(tier)), runner.P99)
		v.Absolute(in("ms", atMost("half load", "time until a like is counted", 250)), of(product, halfOf(tier)), runner.Extra(countedWithin))
	}
}

func (v *verdicts) loads() {
	overTier1 := func(t runner.Target, tier int, load runner.Traffic, of runner.Measure) {
		v.Ratio(t, v.of(tierName(tier), load), v.of(tierName(1), load), of)
	}
	v.Ratio(atLeast("batches", "rate of batches over durable Redis", 1.5), v.of(tierName(1), batch), v.of(redisAlways, runner.Spread), runner.Rate)
	for _, tier := range tiers[1:] {
		overTier1(atLeast("pages", "rate of warm pages", 2.5), tier, page, runner.Rate)
	}
	for _, tier := range tiers[1:] {
		overTier1(atLeast("has_liked", "rate of has_liked", 1.5), tier, has, runner.Rate)
		v.Absolute(in("%", atLeast("has_liked", "answers without a database", 90)), v.of(tierName(tier), has), runner.Extra(withoutDatabase))
	}
	for _, load := range []runner.Traffic{runner.Spread, batch} {
		overTier1(atMost("cache", "all CPU per like", 1.3), 2, load, servers)
	}
	v.Ratio(atMost("edge store", "all CPU per like", 3), v.of(tierName(4), batch), v.of(besideTier4, batch), servers)
}

func (v *verdicts) log(o options) {
	what := fmt.Sprintf("rate at which likes are applied, %g of a core for each database", o.quota)
	v.Ratio(atLeast("scale-out", what, 1.8), v.of(scaledOut(2), batch), v.of(scaledOut(1), batch), runner.Rate)
	v.Ratio(atLeast("scale-out", what, 3.2), v.of(scaledOut(4), batch), v.of(scaledOut(1), batch), runner.Rate)
}

func (v *verdicts) imports(o options) {
	few, many := lines(o.scaled(fewLines)), lines(o.scaled(manyLines))
	for _, into := range []string{intoEmbedded, intoPostgres} {
		v.Ratio(atMost("import", "time for ten times the lines", 12), v.of(into, many), v.of(into, few), runner.Extra(seconds))
	}
	v.Ratio(atLeast("import", "rate over COPY", 0.4), v.of(intoPostgres, many), v.of(byCopy, many), runner.Rate)
}

// latency evaluates a target for P99 latency. If the search found no rate that meets the limit, the target counts as
// missed, even if the final run happened to meet it.
func (v *verdicts) latency(of string, limit float64, c *runner.Case) {
	if c == nil {
		return
	}
	t, found := in("ms", atMost("latency", "P99 of "+of+" at 70 % of the knee", limit)), c.Median(runner.Extra(knee))
	if t.Note = "knee at " + runner.Digits(found) + "/s"; found == 0 {
		t.Note = "no knee, at " + runner.Digits(c.Median(runner.Rate)) + "/s"
	}
	v.Absolute(t, c, runner.P99)
	last := &v.Targets[len(v.Targets)-1]
	last.Pass = last.Pass && found > 0
}
