// Package tier4 keeps the edges in Cassandra, so that the load of a viral item is not concentrated on one partition,
// one database row or one Redis key.
//
// It is tier 3's engine (tiers/tier3) with three parts added, each in a package of its
// own, which tiers.Open assembles:
//
//	splitledger  counts exactly although edges and counts share no transaction
//	edgefilter   Bloom filters in Redis, which spare most reads of Cassandra
//	hotitems     promotes busy counters to a row and a cache entry for each stripe
//
// The API never writes Cassandra: it appends to the log, as at tier 3, and aggregators do the rest.
// A first like costs Cassandra two writes and no read. An unlike or a repeated like also costs three reads.
// docs/operations.md says what the loss of each backend costs. This package holds the tier's tests.
package tier4
