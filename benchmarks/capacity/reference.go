package capacity

// Reference is a rule of thumb for the capacity and hardware of a tier. Its figures come from the system design on
// which likectl is based, and were not measured.
type Reference struct {
	Tier     int     `json:"tier"`
	Likes    float64 `json:"likes_per_s"`
	Edges    float64 `json:"edges"`
	Servers  string  `json:"servers"`
	Backends string  `json:"backends"`
}

// References has an entry for each tier.
var References = [topTier]Reference{
	{1, 1e4, 1e9, "1-2", "one Postgres with up to 100 GB"},
	{2, 1e5, 1e10, "4-8", "one Postgres with up to 1 TB, 10-20 GB of Redis"},
	{3, 1e6, 1e11, "20-50", "4-8 Postgres, 50-100 GB of Redis, 6-10 brokers, 64 partitions"},
	{4, 1e7, 1e12, "100+", "50-100 Cassandra nodes, 30-50 Redis nodes, 256+ partitions"},
	{5, 1e8, 1e13, "500+", "3-5 regions, each with 100+ Cassandra nodes, 60+ Redis nodes, 30+ brokers"},
}

// ReferenceTier returns the tier that the rules of thumb choose for a load.
func ReferenceTier(l Load) int {
	for _, r := range References {
		if l.Likes <= r.Likes && l.Edges <= r.Edges && l.Regions == 1 {
			return r.Tier
		}
	}
	return topTier
}
