package tier3

import (
	"likectl/tiers/internal/logtier"
)

// An instance, which serves requests.
type (
	// Hooks report an instance's measurements.
	Hooks = logtier.Hooks
	// Reads says where the results of a call came from.
	Reads = logtier.Reads
)

// An aggregator, which applies the log.
type (
	// AggregatorHooks report an aggregator's measurements.
	AggregatorHooks = logtier.AggregatorHooks
	// WindowStats summarizes one window.
	WindowStats = logtier.WindowStats
	// Behind is how far a database is behind the log.
	Behind = logtier.Behind
)

// The kinds of requests that Hooks report.
const (
	Snapshots = logtier.Snapshots
	Appends   = logtier.Appends
	Counters  = logtier.Counters
	Edges     = logtier.Edges
)
