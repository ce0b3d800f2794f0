package capacity

// SQLite stands in a [Table] in place of a tier, for tier 1 on the embedded store.
const SQLite = 0

// sqliteEdges is the number of edges and event ids up to which a plan suggests SQLite.
const sqliteEdges = 1e8

// sqliteCores returns the cores that a server on SQLite needs for a load.
func (t Table) sqliteCores(l Load) float64 {
	var costs Costs
	for i, kind := range kinds {
		costs[i].CPU = t[kind][SQLite]
	}
	return costs.cores(api, l.Likes, l.Reads) + costs.viewCores(api, l.Views/ViewsPerRequest)
}

// fitsSQLite reports whether SQLite carries the load. It counts on only one core and one lane, because SQLite has one writer.
func (p *Plan) fitsSQLite() bool {
	l := p.Load
	waitsForDisk := p.lanesForDisks() > 1
	return shippedCosts().sqliteCores(l) <= headroom && !waitsForDisk && l.Edges+l.events() <= sqliteEdges
}
