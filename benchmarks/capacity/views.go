package capacity

import "fmt"

// eventBytes is the size of a view's event id in Postgres, with both indexes. BenchmarkCosts in benchmarks/features prints it.
const eventBytes = 143

// records returns the operations per second that change a count. From tier 3 on, each is a record of the log.
func (l Load) records() float64 { return l.Likes + l.Views }

// events returns how many event ids are stored.
func (l Load) events() float64 { return l.Views / peakToAverage * l.EventRetention }

// viewCores returns the cores that a part needs for views, without copies.
func (p *Plan) viewCores(part string) float64 {
	requests := p.Load.Views / ViewsPerRequest
	if part == api { // several services each get a part of a request, and regions share the requests
		requests /= p.shareOfEach(ViewsPerRequest) * max(1, p.peers())
	}
	return p.Costs.viewCores(part, requests)
}

func (c *Costs) viewCores(part string, requests float64) float64 {
	return requests * c[views].CPU[part] / writeKnee / 1e6
}

// noteEventIDs names the setting that shrinks the event ids, if they take more space than the likes.
func (p *Plan) noteEventIDs() {
	events, likes := p.Load.events()*eventBytes, p.Load.Edges*edgeBytes
	p.note(events > likes, "The views' event ids take more disk than the likes. Shorten events.retention to the longest delay of a retry; "+
		"--event-retention shows the effect.")
}

func viewBasis() (measured, assumed string) {
	measured = fmt.Sprintf("A view keeps an event id of %d B in Postgres for events.retention.", eventBytes)
	assumed = fmt.Sprintf("Views come %d in a request, and cost what they do at full load, also among other requests and in a fleet. "+
		"A view is as large as a like in Kafka, and its event id costs a job as much as a like. No item's views are a limit.", ViewsPerRequest)
	return measured, assumed
}
