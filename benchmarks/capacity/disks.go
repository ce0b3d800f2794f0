package capacity

import (
	"fmt"
	"math"
	"sort"
	"time"
)

// This file estimates the disk operations of the part that stores the edges, and adds machines until their disks carry them.

// DefaultIOPS is the rate of a fast cloud volume.
const DefaultIOPS = 16_000

// These were measured on the model disks of benchmarks/tiers.
const (
	// itemPages is the share of likes whose page in the index by item no recent request has used.
	itemPages = 0.5
	// cassandraWrites is the disk writes for a like in one copy, with compactions.
	cassandraWrites = 0.02
)

// These are assumptions.
const (
	likesPerVisit = 4
	readLatency   = time.Millisecond
	pageBytes     = 8192
	// checkpointSeconds is the checkpoint_timeout that docs/stores.md advises.
	checkpointSeconds = 15 * 60
)

// pagesPerLike returns how many pages a like changes that no recent request has used. It changes a page of its item and
// one of its user. The likes of a visit use the same page of the user if they are in one database.
func pagesPerLike(databases float64) float64 {
	return itemPages + databases*reached(databases, likesPerVisit)/likesPerVisit
}

// uncached returns the share of a part's data that is not in its memory.
func (part *Part) uncached() float64 {
	stored := part.Disk * headroom
	if stored <= part.Memory {
		return 0
	}
	return 1 - part.Memory/stored
}

func (part *Part) diskOperations() float64 { return part.DiskReads + part.DiskWrites }

// countDiskOperations sets the reads and writes of the part that stores the edges.
func (p *Plan) countDiskOperations(edges *Part, f fleet) {
	edges.DiskReads = math.Ceil(p.edgePages(f) * edges.uncached() / headroom)
	edges.DiskWrites = math.Ceil(p.pageWrites(edges, f) / headroom)
}

// pageWrites returns how many pages are written each second. A changed page is written when it leaves the memory, and
// otherwise once for each checkpoint.
func (p *Plan) pageWrites(edges *Part, f fleet) float64 {
	if p.Tier >= 4 {
		return p.Load.Likes * copies * cassandraWrites
	}
	changed := p.Load.Likes * pagesPerLike(f.databases)
	allPages := edges.Disk * headroom / pageBytes
	return max(changed*edges.uncached(), min(changed, allPages/checkpointSeconds))
}

// fitDisks enlarges the part that stores the edges until its disks carry its operations. It first gives the part all the
// memory of its machines, and then more machines.
func (p *Plan) fitDisks(edges *Part, f fleet) {
	carries := func(part *Part) bool {
		p.countDiskOperations(part, f)
		return p.Machine.IOPS == 0 || part.diskOperations() <= float64(part.Machines)*p.Machine.IOPS
	}
	if carries(edges) {
		return
	}

	withMachines := func(n int) *Part {
		part := *edges
		part.Machines = n
		part.Memory = math.Round(min(float64(n)*p.Machine.Memory, float64(n)*1e9+part.Disk))
		return &part
	}
	enough := ceil(edges.diskOperations() / p.Machine.IOPS)
	added := sort.Search(enough-edges.Machines, func(n int) bool { return carries(withMachines(edges.Machines + n)) })

	*edges = *withMachines(edges.Machines + added)
	edges.addedForDisks = added > 0
	p.countDiskOperations(edges, f)
}

// databasesForDisks returns how many databases the disk operations need. If fitDisks has added machines, that is
// their number: their memory saves reads, so the remaining operations would suggest too few.
func (p *Plan) databasesForDisks() float64 {
	db := p.of(postgres)
	if db.addedForDisks {
		return float64(db.Machines)
	}
	return db.diskOperations() / p.Machine.IOPS
}

// lanesForDisks returns how many lanes each process needs in each database. A lane waits for one disk read at a time.
func (p *Plan) lanesForDisks() float64 {
	db, f := p.of(postgres), p.fleet()
	writers := f.instances
	if p.Tier >= 3 {
		writers = f.aggregators
	}

	readsPerSecond := p.Load.Likes * pagesPerLike(f.databases) * db.uncached()
	lanes := readsPerSecond * readLatency.Seconds() / headroom
	return lanes / max(1, f.databases*writers)
}

// Disks describes the databases of tiers 1 to 3 for [PredictLikes].
type Disks struct {
	Databases int
	// Machine is that of one database. Its cores are no limit.
	Machine Machine
	// Lanes is the number of lanes in each database, and Latency the time of a read.
	Lanes   int
	Latency time.Duration
}

// PredictLikes returns how many likes a second saturate the disks or the lanes of a store, by the model of [Size]. It is
// for checking that model against measurements.
func PredictLikes(tier int, edges float64, d Disks) float64 {
	const most = 10_000_000
	databases := float64(d.Databases)
	saturates := func(likes int) bool {
		p := Plan{Tier: tier, Load: Load{Likes: float64(likes), Edges: edges, Regions: 1}}
		db := Part{Memory: databases * d.Machine.Memory, Disk: p.postgresDisk() / headroom}
		p.countDiskOperations(&db, fleet{1, 1, databases})

		readsInFlight := db.DiskReads * headroom * d.Latency.Seconds()
		return db.diskOperations()*headroom > databases*d.Machine.IOPS || readsInFlight > databases*float64(d.Lanes)
	}
	return float64(sort.Search(most, saturates))
}

func diskBasis() (measured, assumed string) {
	measured = fmt.Sprintf("Up to tier 3, a like reads and writes %.2f pages that no recent request has used, or %.2f with four databases. "+
		"From tier 4 on, it takes %v disk writes in each copy.", pagesPerLike(1), pagesPerLike(4), cassandraWrites)
	assumed = fmt.Sprintf("A disk read takes %v, and a visit has %d likes. Postgres has a checkpoint every %d minutes. "+
		"Flushes, the pages of views and counts, and Kafka's disks are not counted.", readLatency, likesPerVisit, checkpointSeconds/60)
	return measured, assumed
}
