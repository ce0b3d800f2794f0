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

const (
	// poolSize is how many connections a busy process needs: it opens more only while the server has some to spare.
	// maxConnections is the practical limit of Postgres without a pooler.
	poolSize, maxConnections = 8, 1000
)

// ceiling adds a limit to p.Ceilings, with the fraction of it that the load needs. It reports whether the load
// exceeds the limit.
func (p *Plan) ceiling(what string, needs, has float64) bool {
	p.Ceilings = append(p.Ceilings, Ceiling{what, math.Round(1000*needs/has) / 1000})
	slices.SortStableFunc(p.Ceilings, func(a, b Ceiling) int { return cmp.Compare(b.Used, a.Used) })
	if needs > has {
		p.Exceeds = append(p.Exceeds, fmt.Sprintf("it needs %.0f %s, and can have %.0f", math.Ceil(needs), what, has))
	}
	return needs > has
}

func (p *Plan) of(name string) Part {
	if i := slices.IndexFunc(p.Parts, func(part Part) bool { return part.Name == name }); i >= 0 {
		return p.Parts[i]
	}
	return Part{}
}

func (p *Plan) processes() float64 { return float64(p.of(api).Machines + p.of(aggregator).Machines) }

// addHeadlines adds the first notes, which are part of the answer.
func (p *Plan) addHeadlines() {
	var sum Part
	for _, part := range p.Parts {
		sum.Cores += part.Cores
		sum.Memory += part.Memory
		sum.Disk += part.Disk
	}
	fitsOneMachine := sum.Cores <= p.Machine.Cores && sum.Memory <= p.Machine.Memory && sum.Disk <= p.Machine.Disk
	small := p.Tier < 3 && len(p.Exceeds) == 0 && fitsOneMachine
	p.note(small && p.otherServices == 0, "One machine can run all of it.")
	p.note(small && p.otherServices > 0, "One machine can run each service.")
	p.note(small && p.Tier == 1 && p.fitsSQLite(),
		"SQLite is enough if you need no second instance: `likectl serve` needs nothing else installed.")
	p.noteEventIDs()
	p.Headlines = len(p.Notes)
}

func (p *Plan) addHeadline(text string) {
	p.Notes = slices.Insert(p.Notes, 0, text)
	p.Headlines++
}

func (p *Plan) note(applies bool, format string, args ...any) {
	if applies {
		p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
	}
}

// addNotes adds remarks that the table of parts cannot show.
func (p *Plan) addNotes() {
	l := p.Load
	p.note(p.processes()*poolSize > maxConnections, "Each database gets up to %.0f connections, and needs a pooler.", p.processes()*poolSize)
	p.note(p.Tier >= 3 && 2*float64(p.of(api).Machines) > p.instanceIDs(), "A migration needs two ids for each instance, so it needs fewer, larger machines.")
	p.note(p.Tier >= 3 && p.of(postgres).Machines > 1, "Run `likectl slots spread`, so that items and text ids are divided among the databases.")
	f := p.fleet()
	_, shortened := p.cache(f)
	p.note(shortened, "Set redis.applied_ttl to %ds. Otherwise Redis keeps a day's likes.", appliedTTL)
	p.note(p.filtersApart, "Set redis.filter_addrs, or at tier 5 each region's filter_redis. One Redis Cluster cannot carry both the cache and the Bloom filters.")
	p.note(p.Tier >= 2 && l.Reads > 0 && p.logOverflows(f), "The log of changed counts overflows, so instances read each count from Redis again after a second. That is included.")
	// One job at a time writes the feed, and one the lists.
	most := func(job step) float64 { return math.Floor(headroom*1e3/job.total()) * 1e3 }
	p.note(l.Likes > most(feedJob), "One change feed cannot carry this load: its limit is about %.0f likes a second. Leave changes.enabled off.", most(feedJob))
	p.note(l.Likes > most(topJob), "The top lists cannot follow this load: their limit is about %.0f likes a second. Leave top.enabled off.", most(topJob))
	p.note(p.Tier == topTier, "The optional global store is not included. On Postgres it needs up to %.0f cores.", math.Ceil((1+p.peers())*l.Likes*globalCount.server/1e6/headroom))
	p.note(p.Tier >= 4 && p.filterSize() > defaultFilterBytes,
		"Set filter.max_bytes to %.0f. The aggregators need at least %.1f hours to rebuild the filters after a loss, a slot move or a migration, and their likes read Cassandra meanwhile.",
		p.filterSize(), l.Edges/scanRate/float64(p.of(aggregator).Machines)/3600)
	p.note(p.Tier == topTier, "Regions add no write capacity: each applies every like.")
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
	p.ceiling("Postgres machines", max(db.Cores/p.Machine.Cores, db.Disk/p.Machine.Disk, p.databasesForCopier()), databases)
	if p.Tier < 4 && p.Machine.IOPS > 0 {
		p.ceiling("Postgres machines for disk operations", p.databasesForDisks(), databases)
	}

	if p.Tier >= 2 {
		p.ceiling("masters of one Redis Cluster", float64(p.of(redis).Partitions), maxMasters)
		p.ceiling("% of a Redis core for the log of changed counts", 100*p.changeLogCores(p.fleet()), 100*headroom)
	}
	if p.filtersApart {
		p.ceiling("masters of the filters' Redis Cluster", float64(p.of(FilterRedis).Partitions), maxMasters)
	}

	if p.Tier >= 3 {
		p.ceiling("Kafka partitions", p.Load.records()/partitionRate/headroom, partitions)
		p.ceiling("instances", float64(p.of(api).Machines), p.instanceIDs())
		p.checkShared()
	}

	// More services do not help with the remaining limits.
	if p.Load.Regions > regions {
		p.Exceeds = append(p.Exceeds, fmt.Sprintf("it needs %d regions, and can have %d", p.Load.Regions, regions))
		p.Services = 0
	}
	// Below tier 3 there is no log, and the bottleneck for one item is its counter row. That row sustains about the
	// same write rate as a log partition, so partitionRate is used for all tiers.
	if p.ceiling("shards of the busiest item", p.Load.Hot/partitionRate/headroom, stripes) {
		p.Services = 0
	}
}
