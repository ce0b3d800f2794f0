package capacity

import (
	"cmp"
	"math"
	"time"

	"likectl/pkg/base/batch"
)

// The cost of a request was measured at full load on one instance and one database, where many requests share a batch. Likes
// among feeds come in smaller batches, and a fleet splits each batch among its databases. Both add fixed costs.

const (
	// statementTrip and windowTrip are the assumed times of a read, and of an aggregator's window.
	statementTrip, windowTrip = time.Millisecond, 20 * time.Millisecond
	// tripsPerRequest is how many round trips a request waits for; see docs/architecture.md.
	tripsPerRequest = 3.0
	// When costs are measured, the requests of 256 or 64 connections are divided among those round trips.
	measuredLikes, measuredFeeds = 256 / tripsPerRequest, 64 / tripsPerRequest
	// coldItems is how many of a feed's items are assumed to have no record in its instance.
	coldItems = 2
	// rowsPerItem counts an item's text id and the rest of its record, which are in different databases.
	rowsPerItem = 2
	// An instance keeps up to so many records. They live for an hour. It renews those in use after renewalAge seconds, in
	// batches; see packages records and preload.
	instanceRecords, renewalAge, renewalBatch = 1e6, 3600 - 130, 250
	// A window reads once and commits once.
	windowStatements = 2
)

// Batches returns how many batches a second some lanes send, if they share a rate of random arrivals evenly. A lane has one batch
// in flight. The next batch has everything that arrived meanwhile, or else the first later arrival.
func Batches(rate, lanes float64, trip time.Duration) float64 {
	arrivals := rate / lanes * trip.Seconds()
	return rate / (arrivals + math.Exp(-arrivals))
}

// fleet is the numbers of machines that depend on each other.
type fleet struct{ instances, aggregators, databases float64 }

func (p *Plan) roundTrip() time.Duration { return cmp.Or(p.trip, statementTrip) }

// likeBatches returns how many batches of likes a region's instances form each second.
func (p *Plan) likeBatches(f fleet) float64 {
	likes, _ := p.requests()
	return Batches(likes, f.instances, p.roundTrip())
}

// statements is a region's statements per second, beyond those in the costs of requests and of batches of likes.
type statements struct{ likes, lookups, windows float64 }

func (p *Plan) statements(f fleet) (s statements) {
	if p.Tier < 3 {
		return s
	}
	likes, reads := p.requests()
	s.likes = Batches(likes, f.instances*f.databases, p.roundTrip()) - p.likeBatches(f)
	// A batch of items costs a statement in each database that has one of its rows.
	databases := func(items float64) float64 { return f.databases * reached(f.databases, items*rowsPerItem) }
	cold := p.wholeFeeds() * coldItems
	if batches := Batches(reads, f.instances*p.feedLanes(f), p.roundTrip()); batches > 0 {
		s.lookups = max(0, batches*databases(cold/batches)-reads/measuredFeeds)
	}
	// A renewal saves a later feed the same rows, so only its statements count.
	s.lookups += min(cold, f.instances*instanceRecords/renewalAge) / renewalBatch * databases(renewalBatch)
	s.windows = windowStatements * (Batches(p.Load.records(), p.aggregatorLanes(f), windowTrip) - Batches(p.Load.records(), batch.FewestLanes, windowTrip))
	return s
}

// overhead returns a part's CPU time for batches and lookups that the costs of requests leave out, in microseconds per second.
func (p *Plan) overhead(part string, f fleet) float64 {
	likes, _ := p.requests()
	cpu, s := max(0, p.likeBatches(f)-likes/measuredLikes)*p.Costs[0].batch[part], p.statements(f)
	switch part {
	case api:
		cpu += (s.likes + s.lookups + p.historyStatements(f)) * statement.client
	case aggregator:
		cpu += s.windows * statement.client
	case postgres:
		cpu += (s.likes+s.lookups+s.windows)*statement.server + p.peers()*p.copiedRows()*copiedRow.server
		cpu += p.historyStatements(f) * statement.server
		if p.Tier >= 3 {
			cpu += (p.blockLookups(f) + p.viewerLookups(f)) * lookup.server // blocks and the text id
		}
	case redis:
		cpu += p.cacheCommands(f) * redisCommand()
	}
	return cpu
}

// Predict returns the CPU time of an average request in all servers, in microseconds, by the model of [Size]. It is for checking
// the model against a machine that runs one of each part. A busy machine has slow round trips, so it takes a request's latency.
func Predict(costs Table, tier int, l Load, latency time.Duration) (cpu float64) {
	p, f := Plan{Load: l, Tier: tier, Costs: costs.of(tier), trip: latency / tripsPerRequest}, fleet{1, 1, 1}
	for _, part := range Parts {
		if part != generator && p.Costs[0].CPU[part] > 0 {
			cpu += l.Likes*p.Costs[0].CPU[part] + l.Reads*p.Costs.read(part) + p.overhead(part, f)
		}
	}
	if tier >= 3 {
		cpu += 1e6 * p.pollCores(f)
	}
	return cpu / (l.Likes + l.Reads)
}

// feedLanes returns how many batches of feeds an instance has in flight; see package preload.
func (p *Plan) feedLanes(f fleet) float64 { return max(1, math.Floor(p.Machine.Cores/2/f.databases)) }

func (p *Plan) aggregatorLanes(f fleet) float64 {
	return min(batch.FewestLanes*f.aggregators*f.databases, max(f.databases, float64(p.partitions(f))))
}

func (p *Plan) fleet() fleet {
	return fleet{float64(p.of(api).Machines), float64(p.of(aggregator).Machines), float64(p.of(postgres).Machines)}
}
