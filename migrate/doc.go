// Package migrate moves a running service from one tier to another, and back.
//
// # Parts
//
// A [Record] in the first database says which step a migration is in and how far the operator wants it to go. Commands only
// change the goal ([Control]). Every instance runs a [Node], which polls the record, tells its [Host] to open the tiers that
// the step needs, and confirms the step. One instance is also the driver. Once all instances have confirmed, the driver does
// the step's work through a [Move] and saves the next step by compare-and-set. All work is idempotent, so any process may die
// at any time, and two drivers at once do no harm. The other instances do part of the copying, comparing and relaying
// ([Shared]).
//
// # Steps
//
//	step       serves   other tier   count cache   leaving it
//	starting   source   closed       read          the target is prepared
//	copying    source   standby      read          the data is copied; feeds start
//	prepared   source   standby      read          verify has passed
//	mixed-old  source   standby      bypassed      going back: the target is drained
//	mixed-new  target   standby      bypassed      going on: the source is drained
//	switched   target   standby      read          spools and the source are empty
//	closing    target   closed       read          the source is retired
//
// Instances are at most one step apart. A rollback walks the same steps backwards and ends in
// aborting, the mirror of closing. A jump over several tiers is a route of such moves. Moves
// that involve tier 5 take the same steps without a standby: see [Record.Open].
//
// # Invariants
//
//   - No instance reads a count cache while the other tier takes writes. A tier gets new cache
//     keys (a generation) whenever the other one has written without telling its cache.
//   - A tier is closed only after all that it has acknowledged has reached the other.
//   - The record carries a fence, which the database enforces: a process that has missed a step,
//     or does not know about migrations, cannot write as a tier that no longer serves.
package migrate
