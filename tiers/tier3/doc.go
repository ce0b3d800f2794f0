// Package tier3 puts a log in front of the databases: an operation is acknowledged once Kafka
// has it, and aggregators apply edges, counts and offsets in one transaction per window.
//
// It is the engine of tiers/internal/logtier, whose documentation has the protocol, over
// databases that keep their own edges. docs/tier-3.md says what the loss of each backend costs.
package tier3
