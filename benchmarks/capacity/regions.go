package capacity

const (
	mirrorMaker = "mirrormaker"
	// A round of the catalog copier takes a page of rows from each database of the home region, in so many round trips.
	copierPage, copierTrips = 20_000, 26
	// regionTrip is the assumed round trip between two regions, in seconds.
	regionTrip = 0.08
)

// peers returns the number of other regions.
func (p *Plan) peers() float64 {
	if p.Tier < topTier {
		return 0
	}
	return float64(max(0, p.Load.Regions-1))
}

// requests returns the likes and reads that one region's API gets while another region is lost. Its aggregators
// still apply all likes.
func (p *Plan) requests() (likes, reads float64) {
	return p.Load.Likes / max(1, p.peers()), p.Load.Reads / max(1, p.peers())
}

// copiedRows returns the rows that each region copies from home per second: an item and a text id for each new item.
func (p *Plan) copiedRows() float64 { return min(1, p.peers()) * 2 * p.Load.Likes / edgesPerItem }

// databasesForCopier returns how many databases the home region needs for the other regions to keep up.
func (p *Plan) databasesForCopier() float64 {
	return p.copiedRows() * copierTrips * regionTrip / copierPage / headroom
}

// mirrors sizes the MirrorMakers of one region. Each flow reads the whole log, and drops the records of other regions.
func (p *Plan) mirrors() Part {
	flow := p.Load.Likes*p.Costs[0].CPU[kafka] + p.Load.Views/ViewsPerRequest*p.Costs[views].CPU[kafka]
	return p.process(mirrorMaker, p.peers()*flow)
}
