package capacity

import (
	"math"
	"time"
)

// The cost of a request was measured with one instance and one database, where many requests share a statement. Each
// instance batches for each database separately, so in a fleet the fixed cost of a statement has to be added.

const (
	// statementTrip and windowTrip are the assumed times of a read, and of an aggregator's window.
	statementTrip, windowTrip = time.Millisecond, 20 * time.Millisecond
	// coldLookups is how many rows a feed is assumed to read: the text ids and the counts of two items.
	coldLookups = 4
	// windowLanes is the default of aggregate.lanes. A window reads once and commits once.
	windowLanes, windowStatements = 2, 2
)

// Batches returns how many batches a second some lanes send, if they share a rate of random arrivals evenly. A lane has one batch
// in flight. The next batch has everything that arrived meanwhile, or else the first later arrival.
func Batches(rate, lanes float64, trip time.Duration) float64 {
	arrivals := rate / lanes * trip.Seconds()
	return rate / (arrivals + math.Exp(-arrivals))
}

// fleet is the numbers of machines that depend on each other.
type fleet struct{ instances, aggregators, databases float64 }

// statements is a region's statements per second.
type statements struct{ likes, lookups, windows float64 }

func (p *Plan) statements(f fleet) (s statements) {
	if p.Tier < 3 {
		return s
	}
	likes, reads := p.requests()
	s.likes = Batches(likes, f.instances*f.databases, statementTrip)
	// A batch of feeds costs a statement in each database that has one of its rows.
	if batches := Batches(reads, f.instances*p.feedLanes(f), statementTrip); batches > 0 {
		s.lookups = batches * f.databases * (1 - math.Pow(1-1/f.databases, reads*coldLookups/batches))
	}
	s.windows = windowStatements * Batches(p.Load.Likes, p.aggregatorLanes(f), windowTrip)
	return s
}

// feedLanes returns how many batches of feeds an instance has in flight; see package preload.
func (p *Plan) feedLanes(f fleet) float64 { return max(1, math.Floor(p.Machine.Cores/2/f.databases)) }

func (p *Plan) aggregatorLanes(f fleet) float64 {
	return min(windowLanes*f.aggregators*f.databases, max(f.databases, float64(p.partitions(f))))
}

func (p *Plan) fleet() fleet {
	return fleet{float64(p.of(api).Machines), float64(p.of(aggregator).Machines), float64(p.of(postgres).Machines)}
}
