// Package capacity estimates which tier a load needs. [Size] plans ahead, using the cost of a request. [Advise]
// assesses a running server, using its metrics.
package capacity

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// Load is the traffic to plan for, in peak rates per second.
type Load struct {
	Likes float64 `json:"likes_per_s"`
	// Reads is the rate of read requests. Each request asks for the counts of 20 items and the user's reactions to them.
	Reads float64 `json:"reads_per_s"`
	Edges float64 `json:"edges"`
	// History is the number of an average user's likes. With 0, the plan leaves out the users' sets.
	History float64 `json:"likes_per_user"`
	// Views is the rate of viewed items. EventRetention is how many seconds their event ids are kept.
	Views          float64 `json:"views_per_s"`
	EventRetention float64 `json:"event_retention_s"`
	// Hot is the rate of likes on the busiest item.
	Hot     float64 `json:"hot_likes_per_s"`
	Regions int     `json:"regions"`
	// Sticky means that the balancer routes each user to one instance.
	Sticky bool `json:"sticky"`
}

// Machine is the size of every machine.
type Machine struct {
	Cores  float64 `json:"cores"`
	Memory float64 `json:"memory_bytes"`
	Disk   float64 `json:"disk_bytes"`
	// IOPS is the random reads and writes a second that its disk carries. With 0, they are no limit.
	IOPS float64 `json:"disk_iops"`
}

// Part holds one component's requirements in one region.
type Part struct {
	Name     string  `json:"name"`
	Cores    float64 `json:"cores"`
	Machines int     `json:"machines"`
	// Partitions is the number of databases, Redis masters or Kafka partitions. For aggregators, it is the
	// number of stripes of a hot item.
	Partitions int     `json:"partitions"`
	Memory     float64 `json:"memory_bytes"`
	Disk       float64 `json:"disk_bytes"`
	// DiskReads and DiskWrites are the rates of operations that the disks of all its machines must carry together.
	DiskReads  float64 `json:"disk_reads_per_s"`
	DiskWrites float64 `json:"disk_writes_per_s"`

	addedForDisks bool // whether those operations decide the number of machines
}

// Plan is a tier sized for a load.
type Plan struct {
	Load    Load    `json:"load"`
	Machine Machine `json:"machine"`
	Tier    int     `json:"tier"`
	// Exceeds lists the reasons why the tier cannot handle the load. It is empty if the tier can.
	Exceeds []string `json:"exceeds"`
	// Services is the number of separate likectl deployments that the load needs, if the items are divided among
	// them. It is 0 if dividing the items cannot help, for example because a single item is too busy.
	Services int `json:"services"`
	// Each is the plan of each of those services, if there are several.
	Each *Plan `json:"each_service,omitempty"`
	// Share is the largest share of the likes, reads and edges that one service carries. If it is between 0 and 1,
	// FirstLimit names the limit that a larger share exceeds.
	Share      float64 `json:"share"`
	FirstLimit string  `json:"first_limit,omitempty"`
	// Lower gives the reason why each lower tier cannot carry the load.
	Lower []string `json:"lower_tiers"`
	// Ceilings lists the limits that more machines do not raise. The limit that the load reaches first is listed first.
	Ceilings []Ceiling `json:"ceilings"`
	Notes    []string  `json:"notes"`
	// Headlines is the number of notes, from the first on, that belong to the answer. The others are about settings.
	Headlines int    `json:"-"`
	Parts     []Part `json:"parts"`
	Jobs      []Job  `json:"jobs"`
	// Knee is the highest request rate at which a single machine meets the latency goals, for this ratio of writes to
	// reads. It assumes that the machine runs likectl, all backends and the load generator.
	Knee  float64 `json:"one_machine_knee"`
	Costs Costs   `json:"costs"`

	trip          time.Duration // replaces statementTrip, if set
	otherServices int           // how many services have the other items
	filtersApart  bool          // whether the Bloom filters have a Redis of their own
}

// Measured sizes and rates. See README.md, and "Space" in docs/performance.md.
const (
	edgeBytes     = 270
	counterBytes  = 181 // size of one cached count in Redis
	recentBytes   = 315 // Redis memory for each like made in the last day
	recordBytes   = 240 // size of one log record in Kafka
	filterBytes   = 10.0 / 8
	instanceBytes = 256e6
	// partitionRate is the number of likes per second that an aggregator can apply from one log partition, if the pages are
	// in memory. That holds for a hot item. For other likes, see disks.go.
	partitionRate = 33_744
)

// The model's assumptions. [Basis] describes them for the user.
const (
	headroom      = 0.7
	peakToAverage = 10
	edgesPerItem  = 50
	cachedShare   = 0.01
	copies        = 3
	day           = 24 * 60 * 60
	logDays       = 7
)

// Limits and defaults of likectl.
const (
	maxDatabases, maxPartitions, maxStripes, maxInstances = 256, 4096, 64, 4096
	regionInstances                                       = 512
	defaultPartitions, defaultStripes, defaultFilterBytes = 64, 16, 1 << 30
	topTier                                               = 5
)

// Basis lists a plan's assumptions.
func Basis() (measured, extrapolated []string) {
	measured = []string{
		"The shipped CPU times, on one machine with 2 cores.",
		"The fixed cost of a batch of likes in each part, which is what a like costs more if it comes alone.",
		fmt.Sprintf("Latency passes its goal at %.0f %% of the highest rate for likes, and at %.0f %% for reads.", 100*writeKnee, 100*readKnee),
		fmt.Sprintf("A like takes %d B in Postgres, %d B in Kafka, and %d B in Redis for a day. A cached count takes %d B.",
			edgeBytes, recordBytes, recentBytes, counterBytes),
		fmt.Sprintf("An aggregator applies %d likes per second; a partition is taken to carry no more.", partitionRate),
		fmt.Sprintf("Each process's polls cost each database %.0f µs a second. Renewing %d leases costs it %.0f µs, and reading a user's blocks %.1f µs.",
			polls().server, maxPartitions, renewal.server, lookup.server),
		fmt.Sprintf("A heartbeat costs Redis %.1f µs, a partition's end offset costs Kafka %.0f µs, and a probe costs Cassandra %.0f µs.", heartbeat.server, logEnd.server, probe.server),
		fmt.Sprintf("An item and its text id take %d B. An aggregator scans %d edges per second.", itemBytes, scanRate),
		fmt.Sprintf("A statement costs Postgres %.0f µs before its first row. A write to the log of changed counts costs Redis %.0f µs, and a poll %.0f µs.",
			statement.server, announcement.server, changesPoll.server),
		fmt.Sprintf("A like costs the job of the change feed %.1f µs, and that of the top lists %.1f µs, with their statements.", feedJob.total(), topJob.total()),
		fmt.Sprintf("The Bloom filters take %.0f %% of a like's time in Redis.", 100*filterShare()),
		fmt.Sprintf("A like costs the global store %.0f µs. A row for another region costs Postgres %.0f µs.", globalCount.server, copiedRow.server),
	}

	extrapolated = []string{
		"Throughput grows in proportion to cores and machines.",
		fmt.Sprintf("Cores, memory and disks are %.0f %% used at the peak. The day's average is 1/%d of the peak.", 100*headroom, peakToAverage),
		fmt.Sprintf("An item has %d likes, %.0f %% of the counts are cached, and databases cache a day's likes, or more if their disks need it.", edgesPerItem, 100*cachedShare),
		fmt.Sprintf("Kafka (for %d days) and Cassandra keep %d copies, each at the full cost. A like in Cassandra is as large as in Postgres.", logDays, copies),
		fmt.Sprintf("A statement takes %v and an aggregator's window %v, which decides how large batches get. Splitting a batch among Redis masters, brokers or Cassandra nodes is free.",
			statementTrip, windowTrip),
		fmt.Sprintf("A feed has %d items that its instance has not cached. While the log of changed counts has no room for values, it also reads up to %d items from Redis.",
			coldItems, expiredItems),
		fmt.Sprintf("A Redis Cluster has up to %d masters. A record costs MirrorMaker as much as a broker, and regions are %.0f ms apart.", maxMasters, 1000*regionTrip),
		"The Bloom filters get a Redis of their own if one cluster is too small. Its persistence is free, and feeds do not read it.",
		"Likes and reads cost the same through a pooler; only polls, leases and lookups were measured with one.",
		fmt.Sprintf("A user sends %d requests in a visit. Each instance that gets one of them reads the user's blocks once. With several databases, all but the first read them from Redis.", requestsPerVisit),
		"Blocks and follows change too rarely to evict a user's entry during a visit.",
		"Standbys, load balancers, registering items, and Cassandra's CPU time for long histories are not counted.",
		"Several services divide the items at random, and each is sized for the busiest item. A feed is a request to each service that has one of its items, at the CPU time of a whole feed.",
	}

	jobsMeasured, jobsAssumed := jobBasis()
	viewsMeasured, viewsAssumed := viewBasis()
	disksMeasured, disksAssumed := diskBasis()
	measured = slices.Concat(measured, jobsMeasured, []string{viewsMeasured, disksMeasured})
	extrapolated = slices.Concat(extrapolated, historyBasis(), jobsAssumed, []string{viewsAssumed, disksAssumed})
	return measured, extrapolated
}

// Lowest returns a plan for the lowest tier that can handle the load. If no tier can, it returns a plan for tier 4,
// or for tier 5 if the load has several regions. If the measurements are nil, it uses the built-in costs.
func Lowest(l Load, m Machine, own *Measured) Plan {
	lower := []string{}
	for tier := 1; ; tier++ {
		p := Size(tier, l, m, own)
		highestUseful := tier == topTier || (tier == topTier-1 && l.Regions == 1) // regions add no write capacity
		if len(p.Exceeds) == 0 || highestUseful {
			p.Lower = lower
			return p
		}
		lower = append(lower, fmt.Sprintf("tier %d: %s", tier, p.Exceeds[0]))
	}
}

// maxCores is the largest machine that [Fit] proposes.
const maxCores = 64

// Fit is like [Lowest], but proposes machines with more cores than m if the load then fits fewer services.
// Larger machines help because fewer processes poll each database.
func Fit(l Load, m Machine, own *Measured) Plan {
	first := Lowest(l, m, own)
	best := first
	for m.Cores *= 2; best.Services != 1 && m.Cores <= maxCores; m.Cores *= 2 {
		p := Lowest(l, m, own)
		if p.Services > 0 && (p.Services < best.Services || best.Services == 0) {
			best = p
		}
	}
	if best.Machine != first.Machine {
		why := fmt.Sprintf("This needs machines with %.0f cores. With %.0f, %s.", best.Machine.Cores, first.Machine.Cores, first.Exceeds[0])
		if best.Services > 1 && first.Services > 1 {
			why = fmt.Sprintf("With machines of %.0f cores, it would be %d services.", first.Machine.Cores, first.Services)
		}
		best.addHeadline(why)
		if best.Each != nil {
			best.Each.addHeadline(why)
		}
	}
	return best
}

// Size returns a plan for handling the load on the given tier. If the measurements are nil, it uses the built-in costs.
func Size(tier int, l Load, m Machine, own *Measured) Plan {
	whole := Plan{Machine: m, Tier: tier, Costs: own.costs(tier)}
	p := whole.sized(l, 1)
	p.describe()
	if len(p.Exceeds) == 0 {
		return *p
	}
	p.Share = 0
	if p.Services > 0 {
		p.findShare()
		p.divide()
	}
	return *p
}

// describe adds the knee, the notes and the jobs to a plan whose parts are sized.
func (p *Plan) describe() {
	l, batches := p.Load, p.Load.Views/ViewsPerRequest
	var cores float64
	for _, part := range Parts {
		cores += p.Costs.cores(part, l.Likes, l.Reads) + p.Costs.viewCores(part, batches)
	}
	p.Knee = math.Round((l.Likes + l.Reads + batches) * p.Machine.Cores / cores)
	p.addHeadlines()
	p.addNotes()
	p.addJobs()
}

// part computes how many machines a component needs. The extra CPU time, in microseconds per second, is for work that
// the costs of requests leave out.
func (p *Plan) part(name string, extra, memory, disk float64) Part {
	likes, reads := p.requests()
	if name != api {
		likes = p.Load.Likes
	}
	least, forViews := 1, p.viewCores(name)
	if name == kafka || name == cassandra {
		likes *= copies
		forViews *= copies
		disk *= copies
		least = copies
	}

	cores := (p.Costs.cores(name, likes, reads) + forViews + extra/1e6) / headroom
	memory /= headroom
	disk /= headroom
	machines := ceil(max(cores/p.Machine.Cores, memory/p.Machine.Memory, disk/p.Machine.Disk))
	return Part{Name: name, Cores: math.Ceil(10*cores) / 10, Machines: max(least, machines), Memory: math.Round(memory), Disk: math.Round(disk)}
}

// store sizes a database. It uses memory only as a cache, so its machines depend on CPU and disk space. [Plan.fitDisks] may add some.
func (p *Plan) store(name string, extra, cache, disk float64) Part {
	part := p.part(name, extra, 0, disk)
	part.Memory = math.Round(min(float64(part.Machines)*p.Machine.Memory, 1e9*float64(part.Machines)+min(cache, disk)))
	return part
}

func (p *Plan) process(name string, extra float64) Part {
	return p.part(name, extra, float64(p.part(name, extra, 0, 0).Machines)*instanceBytes, 0)
}

// addParts sizes all parts. More machines mean smaller batches, which need more machines, so it repeats until the numbers
// settle. They do, because a batch cannot shrink below one request.
func (p *Plan) addParts() {
	p.sizeFor(fleet{1, 1, 1})
	for f, rounds := (fleet{}), 0; f != p.fleet() && rounds < 1000; rounds++ {
		f = p.fleet()
		p.sizeFor(f)
	}
}

// postgresDisk returns the bytes that all databases store.
func (p *Plan) postgresDisk() float64 {
	l := p.Load
	disk := l.Edges/edgesPerItem*edgeBytes + l.events()*eventBytes
	if p.Tier < 4 {
		disk += l.Edges * edgeBytes
	}
	if p.Tier >= 3 {
		disk += p.itemsDisk()
	}
	return disk
}

// sizeFor sets the parts that the load needs, given the overhead of a fleet of that size.
func (p *Plan) sizeFor(f fleet) {
	l := p.Load
	daily := l.Likes / peakToAverage * day

	databases := p.store(postgres, p.overhead(postgres, f), daily*edgeBytes, p.postgresDisk())
	if p.Tier >= 3 {
		databases.Machines = max(databases.Machines, ceil(p.databasesForCopier()))
		p.addPolls(&databases, f)
	}
	if p.Tier < 4 {
		p.fitDisks(&databases, f)
	}
	databases.Partitions = databases.Machines
	p.Parts = []Part{p.process(api, p.overhead(api, f)), databases}

	if p.Tier >= 2 {
		cache, _ := p.cache(f)
		p.Parts = append(p.Parts, cache)
	}
	if p.filtersApart {
		p.Parts = append(p.Parts, p.filterCache())
	}

	if p.Tier >= 3 {
		logged := l.records() / peakToAverage * day * logDays
		log := p.store(kafka, copies*p.overhead(kafka, f), 0, logged*recordBytes)
		log.Partitions = p.partitions(f)
		aggregators := p.process(aggregator, p.overhead(aggregator, f))
		aggregators.Partitions = p.stripes()
		p.Parts = append(p.Parts, log, aggregators)
	}

	if p.Tier >= 4 {
		edges := p.store(cassandra, copies*p.overhead(cassandra, f), daily*edgeBytes*copies, l.Edges*edgeBytes)
		p.fitDisks(&edges, f)
		p.Parts = append(p.Parts, edges)
	}
	if p.peers() > 0 {
		p.Parts = append(p.Parts, p.mirrors())
	}
}

func (p *Plan) stripes() int {
	if p.Tier < 4 {
		return 0
	}
	return max(defaultStripes, partitionsFor(p.Load.Hot))
}

func (p *Plan) partitions(f fleet) int {
	n := max(defaultPartitions, partitionsFor(p.Load.records()))
	if p.Tier < 4 {
		return n
	}
	// Give each database its own partitions, so that it does not read the records of other databases.
	forDatabases := p.stripes() * powerOfTwo(f.databases)
	forFilters := powerOfTwo(p.filterSize() / maxFilterBytes)
	return max(n, min(max(forDatabases, forFilters), maxPartitions))
}

// partitionsFor returns the number of partitions needed for a rate, rounded up to a power of two.
func partitionsFor(rate float64) int { return powerOfTwo(rate / partitionRate / headroom) }

func powerOfTwo(least float64) int { return 1 << ceil(math.Log2(max(1, least))) }

func ceil(f float64) int { return int(math.Ceil(f)) }
