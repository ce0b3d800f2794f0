package main

import (
	"context"
	"fmt"
	"time"

	"likectl/benchmarks/baseline"
	"likectl/benchmarks/runner"
)

// aroundTier1 orders the systems with tier 1 in the middle. The others are compared with tier 1, so they should
// be measured at about the same time.
func aroundTier1(systems []*system) (ordered []*system) {
	for _, tier := range []int{2, 4, 1, 5, 3} {
		if tier <= len(systems) {
			ordered = append(ordered, systems[tier-1])
		}
	}
	return ordered
}

// pages measures requests that read the counts of 50 items, at each tier and with warm caches.
func (l *lab) pages(systems []*system) part {
	p := part{name: "pages", rounds: manyRounds, timeout: 90 * time.Second, about: fmt.Sprintf(
		`Closed loop: 50 counts by GET without a token, from %d connections, after every count has been read and %v of this load.
There are %s items, of which %d take half of the traffic; all have likes. Tier 5 is one region, without a mirror.
Scheduled reconciliation is off.`,
		batches, pageWarmup, runner.Digits(runner.SpreadItems), runner.Popular)}
	for _, s := range aroundTier1(systems) {
		p.add(tierName(s.tier), page, s, s.pages)
	}
	return p
}

// likes measures writes spread over many items, at tiers 1 to 3 and on a durable Redis for comparison.
func (l *lab) likes(systems []*system) part {
	p := part{name: "likes", rounds: mostRounds, timeout: 90 * time.Second, about: fmt.Sprintf(
		`Closed loop, on the same items, whose counts are in Redis. *spread*: single likes, from %d connections. *batch*: 50 likes
a request, from %d connections. Every like is a new user's first, sent with a service token. *Redis always* is a Lua script
with appendfsync always. All four stay up for all rounds, so that runs which are compared follow each other directly.

From tier 3 on, the rate and the CPU time include working off the backlog; *accepted_per_s* does not. A run sends only as many
likes as the tier counts in the length of a run.`, singles, batches)}
	all := &systemGroup{l, aroundTier1(systems[:3])}
	p.add(redisAlways, runner.Spread, all, l.durableRedis)
	for _, load := range []runner.Traffic{runner.Spread, batch} {
		for _, s := range all.systems {
			p.add(tierName(s.tier), load, all, s.withCachedCounts(load))
		}
	}
	return p
}

func (s *system) withCachedCounts(load runner.Traffic) measure {
	return func(ctx context.Context, d time.Duration) (runner.Sample, error) {
		if s.counted[load] == 0 { // the cache may be cold, because -only can skip the cases that read pages
			if err := s.warmCounts(ctx); err != nil {
				return runner.Sample{}, err
			}
		}
		return s.closedLoop(load)(ctx, d)
	}
}

// besideTier4 is the report's name for tier 3 in the rounds that compare it directly with tier 4.
const besideTier4 = "tier 3 beside tier 4"

// edgeStores compares the cost of a like at tier 4, which stores edges in Cassandra, and at tier 3, which uses Postgres.
func (l *lab) edgeStores(tier3, tier4 *system) part {
	p := part{name: "edge stores", rounds: someRounds, timeout: 3 * time.Minute, about: "The load *batch*, at tiers 3 and 4 in turn."}
	both := &systemGroup{l, []*system{tier4, tier3}}
	p.add(tierName(4), batch, both, tier4.withCachedCounts(batch))
	p.add(besideTier4, batch, both, tier3.withCachedCounts(batch))
	return p
}

// otherLoads measures has_liked and likes of one hot item at every tier. It also measures plain Postgres, likes
// spread over many items at tiers 4 and 5, and batches at tier 5.
func (l *lab) otherLoads(systems []*system) part {
	p := part{name: "other loads", rounds: fewRounds, timeout: 90 * time.Second, about: fmt.Sprintf(
		`Closed loop. *hot*: single likes of one item. *has*: has_liked for 50 items, with the tokens of %s users who have 20 to 200
likes each.
*pgbench* inserts the like and updates the counter in one transaction.`, runner.Digits(activeUsers))}
	// These client counts gave the best results in benchmarks/peers.
	p.add(pgbench, runner.Hot, l, l.pgbench(runner.Hot, 4))
	p.add(pgbench, runner.Spread, l, l.pgbench(runner.Spread, 16))
	for _, s := range systems {
		name := tierName(s.tier)
		p.add(name, has, s, s.has)
		p.add(name, runner.Hot, s, s.closedLoop(runner.Hot))
		if s.tier >= 4 {
			p.add(name, runner.Spread, s, s.closedLoop(runner.Spread))
		}
		if s.tier == 5 {
			p.add(name, batch, s, s.closedLoop(batch))
		}
	}
	return p
}

func (l *lab) pgbench(load runner.Traffic, clients int) measure {
	return func(ctx context.Context, d time.Duration) (runner.Sample, error) {
		pg, err := use(ctx, l, "peer", baseline.OpenPostgres)
		if err != nil {
			return runner.Sample{}, err
		}
		return byProcess(pg.Pgbench(ctx, baseline.TwoStatements(), load, clients, d))
	}
}

// byProcess relabels the CPU times of a pgbench run with the process names that this report uses.
func byProcess(s runner.Sample, err error) (runner.Sample, error) {
	s.CPU, s.Extra = map[string]float64{database: s.CPU[runner.Database], runner.Own: s.CPU[runner.Client]}, nil
	return s, err
}

func (l *lab) durableRedis(ctx context.Context, d time.Duration) (runner.Sample, error) {
	r, err := use(ctx, l, redisAlways, func(ctx context.Context) (*baseline.Redis, error) { return baseline.OpenRedis(ctx, "always") })
	if err != nil {
		return runner.Sample{}, err
	}
	s, err := r.Direct(ctx, runner.Spread, singles, d)
	s.CPU = map[string]float64{cache: s.CPU[runner.Database], runner.Own: s.CPU[runner.Own]}
	return s, err
}
