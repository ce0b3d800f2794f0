package tier3

import (
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/tiers/internal/logtier"
)

// The tier's dependencies.
type (
	// Backends are the stores that instances and aggregators share.
	Backends = logtier.Backends
	// Cluster is a database with its circuit breaker.
	Cluster = logtier.Cluster
	// Database is one of the databases that the slots are divided among.
	Database = logtier.Database
)

// An instance, which serves requests.
type (
	// Service is an instance.
	Service = logtier.Service
	// Own holds an instance's private resources.
	Own = logtier.Own
	// Config holds the limits of an instance.
	Config = logtier.Config
	// Hooks report an instance's measurements.
	Hooks = logtier.Hooks
	// Reads says where the results of a call came from.
	Reads = logtier.Reads
	// Lag describes acknowledged writes that have not fully propagated.
	Lag = logtier.Lag
)

// An aggregator, which applies the log.
type (
	// Aggregator applies the log to the databases and updates the cache.
	Aggregator = logtier.Aggregator
	// AggregatorConfig holds the limits of an aggregator.
	AggregatorConfig = logtier.AggregatorConfig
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

// Start returns an instance that runs until Close.
func Start(b Backends, own Own, contract likes.Contract, cfg Config, hooks Hooks) (*Service, error) {
	return logtier.Start(b, own, contract, cfg, hooks)
}

// StartAggregator starts an aggregator that runs until Close. Records that cannot be applied are appended to dead, the
// dead-letter log.
func StartAggregator(b Backends, dead store.Log, cfg AggregatorConfig, hooks AggregatorHooks) (*Aggregator, error) {
	return logtier.StartAggregator(b, dead, cfg, hooks)
}
