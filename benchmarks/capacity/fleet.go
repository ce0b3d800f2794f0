package capacity

import "math"

// step is the CPU time, in microseconds, of an operation whose load cannot be spread over more machines.
type step struct{ server, client float64 }

func (s step) total() float64 { return s.server + s.client }

// These costs come from the cases "fleet" of benchmarks/tiers, on an AMD EPYC. They were measured through a connection
// pooler, because they matter only in a fleet that is large enough to need one.
var (
	journalPoll, slotMapPoll, writeProbe = step{490, 238}, step{371, 248}, step{330, 229}
	// renewal is the average cost of renewing an aggregator's leases when the log has the maximum number of partitions.
	renewal                          = step{2093, 235}
	lookup, heartbeat, logEnd, probe = step{14.8, 2.7}, step{0.8, 2.4}, step{7, 5.4}, step{413, 190}
	// statement is the fixed cost of a statement, for which the cheapest poll stands.
	statement = slotMapPoll
)

// These costs come from BenchmarkSteps in benchmarks/features.
var (
	changesPoll, announcement   = step{78, 95}, step{65, 80}
	announcedCount, polledCount = step{0.23, 0.4}, step{0.11, 0.11}
	copiedRow, globalCount      = step{12.5, 6.5}, step{35, 6}
	// In a flood, writers delete the log and polls create it again.
	floodAnnouncement, floodPoll = step{35, 66}, step{149, 154}
	// The costs of a like in the jobs of the change feed and the top lists. A job waits for its statements.
	feedJob, topJob = step{0.8, 0.8}, step{16, 9.5}
)

const (
	// rebalanceTime is how long an aggregator locks the leases while it searches for unowned partitions, in microseconds.
	rebalanceTime = 6400
	itemBytes     = 258
	scanRate      = 208_000

	// requestsPerVisit is how many requests a user is assumed to send in a visit, as in benchmarks/tiers.
	requestsPerVisit = 20
	// blockLanes is how many reads of blocks an instance has in flight; see package visibility.
	blockLanes = 2
	// sharedBlockRate is the most such reads that it sends in a second, while instances share blocks.
	sharedBlockRate = 200
	maxFilterBytes  = 256 << 20
)

// polls returns the CPU time spent each second when one process polls one database. A process reads the journal four
// times a second and the slot map twice, and makes a test write every ten seconds.
func polls() step {
	return step{4*journalPoll.server + 2*slotMapPoll.server + writeProbe.server/10, 4*journalPoll.client + 2*slotMapPoll.client + writeProbe.client/10}
}

// pollCores returns the cores that each database spends on polls and lease renewals. This cost does not depend
// on the database's share of the load.
func (p *Plan) pollCores(f fleet) float64 {
	remote := p.peers() * 2 * slotMapPoll.server // the processes of other regions follow the slot map too
	return ((f.instances+f.aggregators)*(polls().server+remote) + 2*f.aggregators*renewal.server) / 1e6
}

// addPolls adds database machines to make up for the cores spent on polls. Polls may use up to half of each machine.
func (p *Plan) addPolls(databases *Part, f fleet) {
	each := min(p.pollCores(f)/headroom, p.Machine.Cores/2)
	databases.Machines = max(databases.Machines, ceil(databases.Cores/(p.Machine.Cores-each)))
	databases.Cores = math.Round(10*(databases.Cores+each*float64(databases.Machines))) / 10
}

// visits returns how many users begin a visit each second.
func (p *Plan) visits() float64 {
	likes, reads := p.requests()
	return (likes + reads) / p.visitRequests()
}

// sharesBlocks reports whether instances share viewers' blocks in Redis. They do once items are spread over several databases.
func (p *Plan) sharesBlocks(f fleet) bool { return p.Tier >= 3 && f.databases > 1 }

// blockLookups returns how often a second the first database reads a viewer's blocks.
func (p *Plan) blockLookups(f fleet) float64 {
	if p.sharesBlocks(f) {
		return p.visits()
	}
	return p.viewerLookups(f)
}

// blockStatements returns how many statements a second those reads take.
func (p *Plan) blockStatements(f fleet) float64 {
	batches := Batches(p.blockLookups(f), f.instances*max(blockLanes, p.feedLanes(f)), p.roundTrip())
	if p.sharesBlocks(f) {
		return min(batches, sharedBlockRate*f.instances)
	}
	return batches
}

// viewerLookups returns how often a second an instance gets the first request of a user's visit.
func (p *Plan) viewerLookups(f fleet) float64 {
	visits := p.visits()
	if p.Load.Sticky {
		return visits
	}
	return visits * f.instances * reached(f.instances, p.visitRequests())
}

func (p *Plan) itemsDisk() float64 { return p.Load.Edges / edgesPerItem * itemBytes }

// filterSize returns the size in bytes of Bloom filters with room for twice the stored edges, up to the maximum size.
func (p *Plan) filterSize() float64 {
	return min(2*p.Load.Edges*filterBytes, maxPartitions*maxFilterBytes)
}

// checkShared checks the limits on work that a single machine does for the whole service. It applies from tier 3 on.
func (p *Plan) checkShared() {
	databases := float64(p.of(postgres).Machines)
	partitions := float64(p.of(kafka).Partitions)
	aggregators := float64(p.of(aggregator).Machines)
	usable := p.Machine.Cores * headroom
	spare := p.Machine.Cores * (1 - headroom)

	polled := p.pollCores(p.fleet())
	p.ceiling("cores of each database for polls and leases", polled, usable/2)

	// An aggregator searches for unowned partitions while it has fewer than its quota. Quotas are rounded up, so
	// there are not enough partitions to fill them all, and up to this many aggregators never stop searching.
	searching := min(aggregators, aggregators*aggregators/partitions)
	p.ceiling("% of each database's lock on leases", 100*2*searching*rebalanceTime*min(1, partitions/maxPartitions)/1e6, 100*headroom)

	// Each process also polls the first database for the migration state, the current time and the change feed. The cost
	// of storing likes is left out, because an operator can move all of that work to the other databases.
	const extraPolls = 5 // per second
	f := p.fleet()
	first := polled + ((extraPolls*p.processes()+p.blockStatements(f))*statement.server+p.blockLookups(f)*lookup.server)/1e6
	p.ceiling("cores of the first database for blocks, follows and polls", first, usable)

	if p.peers() > 0 {
		p.ceiling("cores of one aggregator for copying items from the home region", p.copiedRows()*copiedRow.client/1e6, spare)
	}

	heartbeats := max(partitions, min(maxDatabases, databases*partitions)) + databases
	inOneKey := heartbeats
	if p.Tier >= 4 {
		inOneKey = max(partitions/databases, float64(p.of(aggregator).Partitions)) + 1
		p.ceiling("GB of Bloom filters", p.Load.Edges*filterBytes/1e9, maxPartitions*maxFilterBytes/1e9)
		// Each process probes Cassandra in two ways. Its circuit breaker reads a fixed row twice a second, so all of
		// these reads can hit one node. The process also probes up to eight nodes, five times a second.
		p.ceiling("cores of one Cassandra node for probes", p.processes()*(2+5*min(1, 8/float64(p.of(cassandra).Machines)))*probe.server/1e6, spare)
	}

	p.ceiling("% of a Redis core for one key of heartbeats", 100*4*p.processes()*inOneKey*heartbeat.server/1e6, 100*headroom)
	p.ceiling("cores of each broker for end offsets", 4*aggregators*partitions/float64(p.of(kafka).Machines)*logEnd.server/1e6, spare)
	p.ceiling("cores of each process for polls and heartbeats",
		(databases*(polls().client+2*renewal.client)+4*heartbeats*heartbeat.client+4*partitions*logEnd.client)/1e6, spare)
}
