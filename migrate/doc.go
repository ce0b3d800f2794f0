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
// The last column says what must be done before the migration leaves the step. A tier is drained when all writes that it
// has acknowledged have reached the other tier.
//
// Instances are at most one step apart. A rollback takes the same steps backwards. It ends with the step "aborting",
// which closes the target. A migration across several tiers is a sequence of such moves, called a route. Moves that
// add or remove regions take the same steps without a standby: see [Record.Open].
//
// # Invariants
//
//   - No instance reads one tier's cached counts while the other tier accepts writes. A tier gets new cache keys
//     ([Side.Generation]) whenever writes of the other tier have bypassed its cache.
//   - A tier is closed only after every write that it has acknowledged has reached the other tier.
//   - The database accepts writes only from the tiers that [Record.Fence] lists. A process that has missed a step, or
//     does not know about migrations, therefore cannot write as a tier that no longer serves.
//
// # Copying
//
// Up to 64 instances share the work. Copies and comparisons are divided into ranges, each of which saves a checkpoint
// about once a second. A cutover reuses a successful verification for as long as that verification took.
//
// Between SQLite and Postgres, triggers record the changed rows (package tablecopy). For the switch, the server holds new
// requests while it copies the last changes. If that takes more than 100 ms, it lets them through and tries again.
//
// Between tiers 3 and 4, each tier's log is relayed to the other, and a backfill adds the older edges. If a route is
// rolled back after it has completed that move, it returns to the old topic, copies the edges back and verifies them.
package migrate
