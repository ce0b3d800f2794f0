package config

// Needs says which backends a tier requires besides its SQL database.
type Needs struct {
	// Cache is true if the tier needs Redis. Instances of such a tier also have a spool.
	Cache bool
	// Log is true if the tier needs Kafka.
	Log bool
	// Registers is true if the tier stores its edges in Cassandra.
	Registers bool
	// Regions is true if the tier runs a full tier 4 deployment in each region, and mirrors the logs between regions.
	Regions bool
}

// NeedsOf returns what a tier needs.
func NeedsOf(tier int) Needs {
	return Needs{Cache: tier >= 2, Log: tier >= 3, Registers: tier >= 4, Regions: tier >= 5}
}

// Needs returns what the configured tier needs.
func (c Config) Needs() Needs { return NeedsOf(c.Tier) }
