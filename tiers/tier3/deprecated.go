package tier3

import (
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/tiers/internal/logtier"
)

// Backends are the stores that instances and aggregators share.
//
// Deprecated: use [likectl/tiers.Open].
type Backends = logtier.Backends

// Cluster is a database with its circuit breaker.
//
// Deprecated: use [likectl/tiers.Open].
type Cluster = logtier.Cluster

// Database is one of the databases that the slots are divided among.
//
// Deprecated: use [likectl/tiers.Open].
type Database = logtier.Database

// Service is an instance.
//
// Deprecated: use [likectl/tiers.Open].
type Service = logtier.Service

// Own holds an instance's private resources.
//
// Deprecated: use [likectl/tiers.Open].
type Own = logtier.Own

// Config holds the limits of an instance.
//
// Deprecated: use [likectl/tiers.Open].
type Config = logtier.Config

// Lag describes acknowledged writes that have not fully propagated.
//
// Deprecated: use the metrics in docs/reference/metrics.md.
type Lag = logtier.Lag

// Aggregator applies the log to the databases and updates the cache.
//
// Deprecated: use [likectl/tiers.Open].
type Aggregator = logtier.Aggregator

// AggregatorConfig holds the limits of an aggregator.
//
// Deprecated: use [likectl/tiers.Open].
type AggregatorConfig = logtier.AggregatorConfig

// Start returns an instance that runs until Close.
//
// Deprecated: use [likectl/tiers.Open].
func Start(b Backends, own Own, contract likes.Contract, cfg Config, hooks Hooks) (*Service, error) {
	return logtier.Start(b, own, contract, cfg, hooks)
}

// StartAggregator starts an aggregator that runs until Close. Records that cannot be applied are appended to dead, the
// dead-letter log.
//
// Deprecated: use [likectl/tiers.Open].
func StartAggregator(b Backends, dead store.Log, cfg AggregatorConfig, hooks AggregatorHooks) (*Aggregator, error) {
	return logtier.StartAggregator(b, dead, cfg, hooks)
}
