package capacity

import (
	"fmt"
	"math"
)

// A history is all likes of one user. A user's set is the copy of that history in Redis; see package reactioncache.

// DefaultHistory is the number of an average user's likes in a product that has run for years.
const DefaultHistory = 1000

// MaxHistory is the longest history that a plan can describe.
const MaxHistory = 25_000

// These follow from the formats and limits of package reactioncache.
const (
	// A history of up to shortHistory likes is cached whole. So is any history from tier 4 on.
	shortHistory                   = 32
	setEdgeBytes, fingerprintBytes = 29, 4
	itemsPerStatement              = 512
	// setTTL is the default of redis.counter_ttl, in seconds.
	setTTL = 3600
)

// These are assumptions.
const (
	// likedShare is the share of a feed's items to which its user has reacted.
	likedShare = 0.01
	// likesPerRead is how many of a user's likes one disk read gets from Postgres's index, or from a Cassandra partition.
	likesPerRead = 200
	// unfilteredShare is the share of likes for which the Bloom filter saves no read.
	unfilteredShare = 0.1
)

// history returns the number of a user's likes in one service.
func (p *Plan) history() float64 { return p.Load.History / float64(1+p.otherServices) }

// longShare returns the fraction of users whose sets have fingerprints. It assumes an exponential distribution of histories.
func (p *Plan) longShare() float64 {
	if p.Tier != 2 && p.Tier != 3 {
		return 0
	}
	return math.Exp(-shortHistory / p.history())
}

// wholeLikes returns how many of an average user's likes are in whole sets.
func (p *Plan) wholeLikes() float64 { return p.history() - p.longShare()*(p.history()+shortHistory) }

// setLoads returns how many users' sets are loaded each second. A user who returns within the TTL still has one.
func (p *Plan) setLoads() float64 {
	if p.Tier < 2 || p.Load.History == 0 {
		return 0
	}
	_, feeds := p.requests()
	users := p.Load.Edges / p.history()
	return min(p.visits(), feeds, users/setTTL)
}

// setMemory returns the bytes that the sets take in Redis.
func (p *Plan) setMemory() float64 {
	fingerprints := p.history() - p.wholeLikes()
	each := counterBytes + p.wholeLikes()*setEdgeBytes + fingerprints*fingerprintBytes
	return p.setLoads() * setTTL * each
}

// likedItems returns how many items a second are shown to a user who has reacted to them.
func (p *Plan) likedItems() float64 { return p.wholeFeeds() * feedItems * likedShare }

// historyStatements returns the statements a second that long histories add.
func (p *Plan) historyStatements(f fleet) float64 {
	loads := p.setLoads() * p.longShare()
	if loads == 0 {
		return 0
	}
	databases := min(f.databases, maxDatabases)
	probes := Batches(loads, f.instances, p.roundTrip())

	// An instance reads one user's items at a time, and rests as long as it reads.
	perUser := math.Ceil(p.history() / databases / itemsPerStatement)
	completed := min(loads, f.instances/(2*perUser*p.roundTrip().Seconds()))

	// Without fingerprints, a feed looks up all its items.
	_, feeds := p.requests()
	feeds *= p.longShare()
	unaided := completed + (feeds-completed)*(1-completed/loads)
	pages := unaided * reached(databases, feedItems*p.shareOfEach(feedItems))
	hits := p.likedItems() * p.longShare() * (1 - unaided/feeds)
	return databases*(probes+completed*perUser+pages) + hits
}

// edgePages returns how many pages of edges are needed each second that no recent request has read.
func (p *Plan) edgePages(f fleet) float64 {
	ofHistory := math.Ceil(p.history() / likesPerRead)
	ofLikes := p.Load.Likes * pagesPerLike(f.databases)
	switch {
	case p.Tier >= 4:
		return p.setLoads()*ofHistory + p.Load.Likes*unfilteredShare
	case p.Tier == 1:
		return min(p.visits(), p.Load.Reads)*ofHistory + p.likedItems() + ofLikes
	default:
		perLoad := max(ofHistory, f.databases) + p.wholeLikes()
		return p.setLoads()*perLoad + p.likedItems()*p.longShare() + ofLikes
	}
}

func historyBasis() []string {
	return []string{
		fmt.Sprintf("Redis keeps a visitor's set for an hour. A like takes %d B in it, or %d B in a long history at tiers 2 and 3.", setEdgeBytes, fingerprintBytes),
		fmt.Sprintf("A user has reacted to %.0f %% of a feed's items. Up to tier 3, each of them needs a page. A page has %d likes of a history, if vacuum keeps up.",
			100*likedShare, likesPerRead),
		"The users' histories are distributed exponentially. The same likes in shorter histories mean more users, whose sets are loaded more often.",
		"Pages of likes are read at random, and come from disk unless the part's memory has them. Items and counts are in memory.",
	}
}
