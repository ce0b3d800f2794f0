package capacity

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// Ceiling is a limit that adding machines does not raise.
type Ceiling struct {
	Name string `json:"name"`
	// Used is the fraction of the limit that the load uses.
	Used float64 `json:"used"`
}

// Assumptions about the work that cannot be spread over machines, which [Basis] states. Times are in microseconds.
const (
	pollCPU, leaseRowCPU, beatCPU = 50, 20, 1
	// The size of an item's row with its text id, the fraction of requests that read one from the database, and
	// the CPU time of that read.
	itemBytes, itemMisses, itemCPU = 250, 0.005, 20
	// poolSize is the default of postgres.max_conns. maxConnections is the practical limit of Postgres without a
	// pooler.
	poolSize, maxConnections = 8, 1000
	// The loads up to which SQLite is offered.
	sqliteRate, sqliteEdges = 1000, 1e8
)

// scanRate is the measured number of edges that one process scans in a second.
const scanRate = 54_000

// ceiling records how much of a limit the load needs, and reports whether that is too much.
func (p *Plan) ceiling(what string, needs, has float64) bool {
	p.Ceilings = append(p.Ceilings, Ceiling{what, math.Round(1000*needs/has) / 1000})
	slices.SortStableFunc(p.Ceilings, func(a, b Ceiling) int { return cmp.Compare(b.Used, a.Used) })
	if needs > has {
		p.Exceeds = append(p.Exceeds, fmt.Sprintf("it needs %.0f %s, and can have %.0f", math.Ceil(needs), what, has))
	}
	return needs > has
}

// divisible is like ceiling, for a limit that splitting the service would raise.
func (p *Plan) divisible(what string, needs, has float64) {
	if p.ceiling(what, needs, has) {
		p.Services = max(p.Services, ceil(needs/has))
	}
}

func (p *Plan) of(name string) Part {
	if i := slices.IndexFunc(p.Parts, func(part Part) bool { return part.Name == name }); i >= 0 {
		return p.Parts[i]
	}
	return Part{}
}

func (p *Plan) processes() float64 { return float64(p.of(api).Machines + p.of(aggregator).Machines) }

// checkShared adds the work that one machine does for a whole service with a log.
func (p *Plan) checkShared() {
	l, databases, partitions := p.Load, float64(p.of(postgres).Machines), float64(p.of(kafka).Partitions)
	// Twice a second each process reads each database's slot map, and each aggregator renews its leases
	// there. Both have to fit into the headroom.
	polls := 2 * (p.processes()*pollCPU + partitions*leaseRowCPU) / 1e6
	p.divisible("cores of each database for polls and leases", polls, p.Machine.Cores*(1-headroom))
	// Each process also polls the journal, the migration record and the clock in the first database. That
	// database's slots can be moved to others.
	first := polls + (6*p.processes()*pollCPU+(l.Likes+l.Reads)*itemMisses*itemCPU)/1e6
	p.divisible("cores of the first database for items and text ids", first, p.Machine.Cores*headroom)
	p.divisible("GB in the first database for items and text ids", l.Edges/edgesPerItem*itemBytes/1e9, p.Machine.Disk*headroom/1e9)
	beats := max(partitions, min(maxDatabases, databases*partitions)) + databases // in one key
	if p.Tier >= 4 {
		beats = max(partitions/databases, float64(p.of(aggregator).Partitions)) + 1
	}
	p.divisible("% of a Redis core for one key of heartbeats", 100*4*p.processes()*beats*beatCPU/1e6, 100*headroom)
}

// filtered reports whether one process can rebuild the Bloom filters in its memory, within a day.
func (p *Plan) filtered() bool {
	return p.Tier >= 4 && p.Load.Edges/scanRate < day && 2*p.Load.Edges*filterBytes < p.Machine.Memory*headroom
}

// addNotes adds remarks that the table of parts cannot show.
func (p *Plan) addNotes() {
	l := p.Load
	note := func(applies bool, format string, args ...any) {
		if applies {
			p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
		}
	}
	var sum Part
	for _, part := range p.Parts {
		sum.Cores, sum.Memory, sum.Disk = sum.Cores+part.Cores, sum.Memory+part.Memory, sum.Disk+part.Disk
	}
	small := p.Tier < 3 && len(p.Exceeds) == 0 && sum.Cores <= p.Machine.Cores && sum.Memory <= p.Machine.Memory && sum.Disk <= p.Machine.Disk
	note(small, "One machine can run all of it.")
	note(small && p.Tier == 1 && l.Likes+l.Reads <= sqliteRate && l.Edges <= sqliteEdges,
		"SQLite is enough if you need no second instance: `likectl serve` needs nothing else installed.")
	note(p.processes()*poolSize > maxConnections, "Each database gets up to %.0f connections, and needs a pooler.", p.processes()*poolSize)
	note(p.Tier >= 3 && 2*float64(p.of(api).Machines) > p.instanceIDs(), "A migration needs two ids for each instance, so it needs fewer, larger machines.")
	note(p.filtered() && 2*l.Edges*filterBytes > defaultFilterBytes, "Set filter.max_bytes to %.0f. One process rebuilds lost filters, in about %.0f hours.",
		2*l.Edges*filterBytes, l.Edges/scanRate/3600)
	note(p.Tier >= 4 && !p.filtered(), "Set filter.enabled to false: one process would need %.0f days and %.0f GB to rebuild lost Bloom filters. Cassandra is sized for that.",
		l.Edges/scanRate/day, 2*l.Edges*filterBytes/1e9)
	note(p.Tier == topTier, "Regions add no write capacity: each applies every like.")
}

func (p *Plan) instanceIDs() float64 {
	if p.Tier == topTier {
		return regionInstances
	}
	return maxInstances
}

func (p *Plan) checkLimits() {
	databases, partitions, stripes, regions := 1.0, float64(maxDatabases), 1.0, 1
	if p.Tier >= 3 {
		databases = maxDatabases
	}
	if p.Tier >= 4 {
		partitions, stripes = maxPartitions, maxStripes
	}
	if p.Tier == topTier {
		regions = p.Load.Regions
	}
	db := p.of(postgres)
	p.divisible("Postgres machines", max(db.Cores/p.Machine.Cores, db.Disk/p.Machine.Disk), databases)
	if p.Tier >= 3 {
		p.divisible("Kafka partitions", p.Load.Likes/partitionRate/headroom, partitions)
		p.divisible("instances", float64(p.of(api).Machines), p.instanceIDs())
		p.checkShared()
	}
	if p.Load.Regions > regions {
		p.Exceeds, p.Services = append(p.Exceeds, fmt.Sprintf("it needs %d regions, and can have %d", p.Load.Regions, regions)), 0
	}
	// Below tier 3 an item's writes queue for its row, at a similar rate.
	if p.ceiling("shards of the busiest item", p.Load.Hot/partitionRate/headroom, stripes) {
		p.Services = 0
	}
}
