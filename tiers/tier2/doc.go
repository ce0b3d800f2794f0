// Package tier2 is the tier of one database with a shared cache in front of it and
// several instances: counts and the state of edges written lately come from Redis,
// the truth stays in Postgres, and what the cache says is at most two seconds old,
// whatever fails. docs/tier-2.md says what the loss of each part costs.
//
// # Problem
//
// Reads outnumber likes a hundred to one. The obvious cache (write the database, then
// the cache; fill it on a miss) is wrong in ways that last as long as its entries
// live, an hour here: a process dies between the two writes; a slow fill puts back
// what a write has replaced; a key is evicted between a read and its fill; a replica
// is promoted that has not seen the last writes; the database loses its own last
// commits. In the model, the obvious protocol leaves up to 171 counts and 351 edges
// of 3,000 runs wrong.
//
// # Flow
//
//	Apply   batch ─ marks ─ commit with a dirty row ─ puts ─ answer ─ row removed
//	Counts  near ─ cells ─ lease, State, put
//	Has     the user's set, or near ─ cells without a mark ─ primary; the spool lies over it
//	pass    every 0.5 s, each instance: rows older than 0.3 s ─ State ─ puts ─ rows removed
//
// A cell is the cached value of a counter or of an edge, with the marks of the
// operations that are changing it in the same key, under one expiry
// ([store.Cells]). A commit costs two more round trips per batch, to Redis; with the
// cache away it costs none. A large batch places no marks: it offers its counts and drops
// its edges, which also removes others' marks, so R2 holds. A read that misses costs four, and 2,000 of them at once
// cost what one does (pkg/near). Concurrent reads of different counts share theirs
// ([cells.Shared]).
//
// # Rules
//
// Every rule is there because a run goes wrong without it. TestEveryRuleIsNeeded
// takes each one away from the service and shows such a run; TestSimulation wants
// none with all of them, under crashes between any two steps, stalls, lost answers,
// requests that arrive seconds late, an instance cut off, evictions, FLUSHALL,
// failovers to an older copy, a split, and a primary that loses commits.
//
//	R1 Every transaction inserts a row that names what it changes. It is removed
//	   after every put has been confirmed, by its id, not by what it names.
//	R2 An empty cell takes a value only from a writer or reader whose own mark,
//	   confirmed before it read or wrote the truth, is still in the cell. A mark
//	   that may have arrived later does not count.
//	R3 A present value only gives way to a newer one, by epoch and version.
//	R4 A value, mark or lease of another replication id is a miss, and while an id is
//	   young every time to live is short (pkg/store/redis).
//	R5 A value of an older epoch than the newest that the instance has seen is a
//	   miss. Each pass asks for the epoch.
//	R6 An instance whose last complete pass began over 1.5 s ago does not read the
//	   cache: nobody has told it what is wrong there.
//	R7 Who misses a key may wait for a fetch under way only if that began less than
//	   a second ago: it brings what was true then.
//	R8 Of a spooled operation the clock steps over what other instances' clocks may
//	   be ahead, and its acknowledgement and its replay wait until the time has
//	   surely passed it.
//	R9 An operation whose commit is uncertain is spooled, but acknowledged only when
//	   the primary begins nothing of that commit any more. Until then its instance
//	   writes nothing else to that edge.
//
// That marks make an edge's cell say nothing is no rule in this sense: without it
// answers are older, by the time from a commit to its put, and within the bound.
//
// # Invariants
//
// Those of tier 1 hold in Postgres: I1 (answered means committed, except accepted
// ones, which are in the spool), I2, I3, I6 and I8. Beside them:
//
//	C1 A count is the truth at an instant at most 3 s before the read began: 2 s of
//	   the cache, 1 s near. So is a membership. Neither is ever a value that was not
//	   true at some time.
//	C2 With a version token a read includes its operation, on every instance, or
//	   is ErrNotYet.
//	C3 At rest, once the rows are gone, every cell that holds a value holds the truth.
//	C4 The last acknowledged operation wins, accepted ones included. Of two that
//	   overlap in time either may.
//
// # When something is away
//
// The cache: nothing is marked or put, the rows stay, reads go to the primary. The
// primary: issued operations go to the spool as replays with fixed clocks, are
// answered Accepted, and are replayed when it is back; reads give the newest of what
// a replica, the cache and this process last knew, marked stale; what nobody knows is
// an error per item. Replays are refused: whoever sends them keeps them. The states
// come from outside ([ladder.Guard]); an instance that cannot reach the primary behaves so
// alone while the others go on.
//
// # What a crash loses
//
// This process: nothing that was answered; its spool is replayed by its successor on
// the same disk. Redis: nothing. Postgres: as at tier 1. A disk with operations in its
// spool: those.
//
// # Rejected
//
// Each of these is a variant of the model or of the simulation, wrong in it:
// rows only for batches whose cache write failed (a crash leaves no row); removing rows
// by item (a row of a batch under way goes with them); a time to live cut to 2 s before the
// commit instead of marks (a stalled fill outlives it); a fill that only compares versions
// (an eviction between the write and the fill lets the older value in); trusting a
// failed mark; recents that answer a repeated like without recording it (an older
// operation that arrives later then wins). Marking while the commit is under way would
// save a round trip, and R2 forbids it.
package tier2
