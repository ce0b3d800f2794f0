package capacity

import (
	"math"
	"sort"
)

const (
	// feedItems is the number of items in a feed.
	feedItems = 20
	// maxServices is the most services among which a plan divides a load.
	maxServices = 1 << 20
)

// sized returns a plan for another load on the same tier and machines, with its parts and limits only. The load is that of
// one among so many services.
func (p *Plan) sized(l Load, services int) *Plan {
	other := &Plan{
		Load: l, Machine: p.Machine, Tier: p.Tier, Costs: p.Costs, Services: 1, Share: 1,
		Exceeds: []string{}, Lower: []string{}, Notes: []string{}, otherServices: services - 1,
	}
	other.addParts()
	if p.Tier >= 4 && other.of(redis).Partitions > maxMasters {
		other.filtersApart = true
		other.addParts()
	}
	other.checkLimits()
	return other
}

// findShare sets Share and FirstLimit by bisection, since the costs of a fleet grow faster than its load.
func (p *Plan) findShare() {
	p.FirstLimit = p.Ceilings[0].Name
	for tooMuch := 1.0; tooMuch > 1.001*p.Share && tooMuch > 1e-9; {
		share := (p.Share + tooMuch) / 2
		part := p.sized(p.Load.times(share), 1)
		if len(part.Exceeds) == 0 {
			p.Share = share
		} else {
			tooMuch, p.FirstLimit = share, part.Ceilings[0].Name
		}
	}
}

func (l Load) times(share float64) Load {
	l.Likes *= share
	l.Reads *= share
	l.Views *= share
	l.Edges *= share
	l.Hot *= share
	return l
}

// divide sets Services and Each to the fewest services that carry the load, if any number does.
func (p *Plan) divide() {
	fit := func(n int) bool { return n > 1 && len(p.oneOf(n).Exceeds) == 0 }
	enough := 2
	for !fit(enough) {
		if enough == maxServices {
			p.Services = 0
			return
		}
		enough *= 2
	}
	p.Services = sort.Search(enough, fit)
	p.Each = p.oneOf(p.Services)
	p.Each.describe()
}

// oneOf sizes the busiest of n services among which the items are divided at random. It has the busiest item, and gets a
// request for each feed with one of its items.
func (p *Plan) oneOf(n int) *Plan {
	l := p.Load.times(1 / float64(n))
	l.Hot = p.Load.Hot
	l.Likes = p.Load.Hot + (p.Load.Likes-p.Load.Hot)/float64(n)
	l.Reads = p.Load.Reads * reached(float64(n), feedItems)
	return p.sized(l, n)
}

// reached returns the chance that one of so many places gets at least one of the things that are scattered among them.
func reached(places, things float64) float64 { return 1 - math.Pow(1-1/places, things) }

// shareOfEach returns the part of a feed's items, or of a visit's requests, that a service gets if it gets any.
func (p *Plan) shareOfEach(things float64) float64 {
	services := float64(1 + p.otherServices)
	return 1 / services / reached(services, things)
}

// visitRequests returns how many requests of a visit the service gets.
func (p *Plan) visitRequests() float64 { return requestsPerVisit * p.shareOfEach(requestsPerVisit) }

// wholeFeeds returns the items that a region's API reads each second, in feeds.
func (p *Plan) wholeFeeds() float64 {
	_, reads := p.requests()
	return reads * p.shareOfEach(feedItems)
}
