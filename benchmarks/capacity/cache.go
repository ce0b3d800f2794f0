package capacity

import "likectl/pkg/base/cache/journal"

const (
	// maxMasters is the size up to which a Redis Cluster is advised.
	maxMasters = 1000
	// appliedTTL is the value of redis.applied_ttl that a plan proposes, in seconds.
	appliedTTL = 60
	// The log of changed counts keeps so many counts and announcements. It is written and polled four times a second.
	loggedCounts, loggedAnnouncements, logRate = 32768, 4096, 4
	// Counts come with their values, which take four times the space, until the log gets valueRate entries a second.
	valueRate, valueEntries = 16384, 4
	// deletionRate is the most deletions a second that a process sends, once readers cannot follow its announcements.
	deletionRate = 50
	// expiredItems is how many of a feed's items an instance is assumed not to have read in the last second.
	expiredItems = 5
)

// redisCommand is the CPU time of one small command: that of reading a count.
func redisCommand() float64 { return shippedCosts()["count"][2][redis] }

// announcements returns the writes to the log of changed counts, per second.
func (p *Plan) announcements(f fleet) float64 {
	if p.Tier < 3 {
		return min(p.Load.records(), logRate*f.instances)
	}
	return min(p.Load.records(), logRate*p.aggregatorLanes(f))
}

// logOverflows reports whether more counts change between two polls than the log keeps. Instances then keep a count for
// only a second.
func (p *Plan) logOverflows(f fleet) bool {
	return (p.Load.records()-p.Load.Hot)/logRate > loggedCounts || p.announcements(f)/logRate > loggedAnnouncements
}

// changeLogCores returns the load of the one Redis node that has the log.
func (p *Plan) changeLogCores(f fleet) float64 {
	changed := p.Load.records() - p.Load.Hot
	if p.Tier >= 3 && changed/f.aggregators > logRate*loggedCounts {
		return (min(p.announcements(f), deletionRate*f.aggregators)*floodAnnouncement.server + logRate*f.instances*floodPoll.server) / 1e6
	}
	entries := max(changed, min(valueEntries*changed, valueRate))
	cpu := p.announcements(f)*announcement.server + entries*announcedCount.server + logRate*f.instances*changesPoll.server
	if !p.logOverflows(f) {
		cpu += f.instances * entries * polledCount.server
	}
	return cpu / 1e6
}

// cacheCommands returns the small commands per second that Redis gets beyond those in the costs of requests.
func (p *Plan) cacheCommands(f fleet) (commands float64) {
	expired := p.wholeFeeds() * expiredItems
	switch changed := p.Load.records() - p.Load.Hot; {
	case p.logOverflows(f):
		commands = expired
	case valueEntries*changed > valueRate: // each instance may read a changed count again
		commands = min(expired, changed*f.instances)
	}
	if p.sharesBlocks(f) {
		commands += p.viewerLookups(f) + p.visits()
	}
	return commands
}

// cache sizes Redis. It also reports whether the plan sets redis.applied_ttl, which it does if that saves machines.
func (p *Plan) cache(f fleet) (_ Part, shortened bool) {
	l := p.Load
	memory := l.Edges/edgesPerItem*cachedShare*counterBytes + p.setMemory()
	if p.sharesBlocks(f) { // an entry is taken to be as large as a count's
		memory += p.visits() * journal.MaxAge.Seconds() * counterBytes
	}
	extra := p.overhead(redis, f)
	if p.filtersApart {
		extra -= p.filterCPU()
	} else if p.Tier >= 4 {
		memory += p.filterMemory()
	}
	size := func(commands, recents float64) Part {
		return withMasters(p.part(redis, extra+commands*redisCommand(), memory+min(recents, l.Edges)*recentBytes, 0))
	}
	long, short := size(0, l.Likes/peakToAverage*day), size(l.Likes, l.Likes*appliedTTL)
	if p.Tier >= 3 && short.Machines < long.Machines {
		return short, true
	}
	return long, false
}

func withMasters(cluster Part) Part {
	cluster.Partitions = max(cluster.Machines, ceil(cluster.Cores)) // a Redis master uses only one core
	return cluster
}

// filterShare returns the share of a like's CPU time in Redis that goes to the Bloom filters.
func filterShare() float64 {
	split := shippedCosts()[SplitWrite][4]
	return split[FilterRedis] / (split[FilterRedis] + split[redis])
}

// filterCPU returns the CPU time that Redis needs for the Bloom filters, in microseconds per second.
func (p *Plan) filterCPU() float64 {
	return p.Load.Likes * p.Costs[0].CPU[redis] / writeKnee * filterShare()
}

// filterMemory has room for the old and the new Bloom filters, which coexist during a rebuild.
func (p *Plan) filterMemory() float64 { return 2 * p.filterSize() }

// filterCache sizes a Redis that has only the Bloom filters, and keeps them on disk too.
func (p *Plan) filterCache() Part {
	return withMasters(p.part(FilterRedis, p.filterCPU(), p.filterMemory(), p.filterMemory()))
}
