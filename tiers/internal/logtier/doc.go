// Package logtier is the engine of the tiers with a log in front of their databases, 3 to 5:
// an operation is acknowledged once the log has it, and aggregators count in batches. The
// tiers differ in the [Database] that they give it.
//
// # Problem
//
// A database that answers each like is as fast as its transactions. A log is faster, and
// takes likes while databases are away; but now an answer says nothing about the count, a
// record may come twice, late, or after a newer one, and whoever counts may die between any
// two steps, or be replaced and not know it.
//
// # Flow
//
//	Apply       snapshot and recents ─ clock ─ log ─ wait ─ recents ─ answer
//	aggregator  lease ─ window ─ transaction (fence, edges, counts, offsets) ─ cells ─ beat
//	Counts      near ─ cells, if the beats are young ─ lease, snapshot, put
//	Has         the newest of recents, database, token and spool; for a page, the user's
//	            set in the cache stands for the first two (userset.go)
//
// The log is asked twice, with the same record, before an operation is spooled. A token of
// what is in the log names partition and offset; one of what is spooled is short and says
// only what was asked for.
//
// # Rules
//
// Every rule is there because a run of the simulation goes wrong without it; the tests take
// each one away and show such a run.
//
//	latest   an operation's clock is the latest that the time can be, and it is answered
//	         only when the time has surely passed it: every later one's is greater. One that
//	         had to step over a clock far ahead of the time is answered when its database
//	         has it: every later one's steps over it
//	snap     the edge, the count and the offset behind an answer are of one snapshot; the
//	         own change is added while the edge's clock there is below the operation's.
//	         For an edge that the snapshot lacks, an older count from the cache will do
//	newest   a membership is the newest by clock of recents, database, token and spool
//	after    recents are written when the log has the operation, not before
//	one      offsets, edges and counts change in one transaction, under the lease's epoch
//	no-ops   an operation that changes nothing is recorded
//	noblind  who publishes a count never fills an empty cell, and removes its leases
//	redo     what a window may have changed is in its transaction: a successor publishes it
//	unite    counters whose publication failed stay there
//	beat     a reader that finds the last sign of life older than 2 s asks the database
//	share    a read that has asked the database offers its count to the cache
//	applied  a sign of life says up to when the log is applied, and no count is as of later
//	monotone an instance gives no count older than one it has given and still has near
//
// Slots move between databases while all this goes on: pkg/slots says how. What applies the
// log knows its slots by the lease; an instance knows the map from each database it asks.
//
// # Invariants
//
// I1: what was answered is in the log, or in the spool of the instance that answered; I2, I3 and
// I6 hold in every database's snapshot, for the log up to its offset; counts equal edges there
// at every instant.
//
// # What a crash loses
//
// An instance: nothing that was answered; its spool waits on its disk. An aggregator: nothing.
// A database: what its disk and the log have both lost. The log: what was answered and not
// counted.
package logtier
