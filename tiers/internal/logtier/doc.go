// Package logtier is the engine of tiers 3 to 5. An operation is acknowledged
// once it is in the log, and aggregators count in batches. The tiers differ in
// their [Database].
//
// # Problem
//
// A log accepts likes faster than a database, and while databases are down. But
// an append does not return the count, records may be duplicated, delayed or
// reordered, and an aggregator may crash at any step or be replaced without
// noticing.
//
// # Flow
//
//	Apply       read snapshot and recents → clock → append → commit wait → recents → respond
//	aggregator  lease → window → transaction (fence, edges, counts, offsets) → cache → heartbeat
//	Counts      in-process cache → Redis, if heartbeats are fresh → lease, snapshot, fill
//	Has         the newest of recents, database, token and spool
//
// For a page of items, Has reads the user's cached set instead of recents and the database (userset.go). An append is
// tried twice, with the same record, before the operation is spooled. A version token holds the record's partition and
// offset; for a spooled operation it holds only the requested state.
//
// # Rules
//
// The tests disable each rule in turn and show a simulation that fails.
//
//   - latest: An operation's clock is an upper bound of the true time, and the
//     response waits until it has passed. If it had to exceed a clock far in
//     the future, the response waits until the database has the operation.
//   - snap: A response's edge, count and offset come from one snapshot. The
//     caller's change is added if the snapshot's edge is older. If the snapshot
//     lacks the edge, an earlier cached count is enough.
//   - newest: A membership is the state with the highest clock among recents,
//     database, token and spool.
//   - after: Recents are written only after the append.
//   - one: Offsets, edges and counts change in one transaction, fenced by the
//     lease's epoch.
//   - no-ops: An operation is recorded even if it changes nothing.
//   - noblind: An aggregator never fills an empty cache entry; it revokes the
//     entry's leases.
//   - redo: A window's transaction lists the counters that it may change, so
//     that a successor can publish them.
//   - unite: Counters stay on that list until they are published.
//   - beat: Readers bypass the cache if the last heartbeat is over 2 s old.
//   - share: A count read from the database is offered to the cache.
//   - applied: A heartbeat states how far the log is applied, and no count
//     claims to be fresher.
//   - monotone: An instance never returns a count older than one still in its
//     in-process cache.
//
// Slots may move between databases meanwhile; see pkg/slots. Aggregators learn
// their slots with the lease, and instances learn the map from the databases
// that they query.
//
// # Invariants
//
// I1: An acknowledged operation is in the log or in its instance's spool. Tier
// 1's I2, I3 and I6 hold in every database snapshot, for the log up to its
// offset.
//
// # Crashes
//
// A crash of an instance or aggregator loses nothing. A database loses only
// data that the log no longer has. Losing the log loses the operations that
// were acknowledged but not yet applied.
package logtier
