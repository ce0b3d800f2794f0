// Package tier3 puts a log in front of the databases: an operation is acknowledged once Kafka
// has it, and aggregators apply edges, counts and offsets in one transaction per window.
//
// The implementation is in tiers/tier3, which also documents the protocol. At this tier, each database
// stores its own edges. docs/operations.md describes the effects of losing each backend.
package tier3
