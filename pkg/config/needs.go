package config

// Needs are the backends that a tier runs on besides its SQL database.
type Needs struct {
	// Cache is Redis. Instances of such a tier also have a spool.
	Cache bool
	// Log is Kafka.
	Log bool
	// Registers is Cassandra, which keeps the edges.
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
