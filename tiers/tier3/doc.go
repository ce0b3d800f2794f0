// Package tier3 puts a log in front of the databases. An operation is acknowledged once Kafka has it, and aggregators
// apply edges, counts and offsets in one transaction per window. Tiers 4 and 5 run this package too, over another
// [Store] that has an [EdgeStore].
//
// # Problem
//
// A log accepts likes faster than a database does, and keeps accepting them while databases are down. But it brings three
// problems. An append does not return the new count. Records may be duplicated, delayed or reordered. And an aggregator
// may crash at any step, or be replaced without noticing.
//
// # Flow
//
//	Apply       snapshot, recents, filter and rate limit at once → clock → append → recents → commit wait → respond
//	aggregator  lease → window → transaction (fence, edges, counts, offsets) → cache → announce → heartbeat
//	Counts      in-process cache → Redis, if heartbeats are fresh → lease, snapshot, fill; see package fallback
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
//   - latest: An operation's timestamp is an upper bound of the true time of its arrival, and the response waits until that time has
//     passed. If the edge's previous timestamp is far in the future, the response waits until the database has the
//     operation instead.
//   - snap: The edge, count and offset for a response come from one database snapshot. If the caller's operation is newer
//     than that edge, its effect is added to the count. A first like needs the snapshot too, because only its offset
//     shows that the Bloom filter is current.
//   - newest: A membership is the state with the highest clock among recents,
//     database, token and spool.
//   - after: Recents are written after the append, and before the response.
//   - admitted: Only reads run beside the rate limit.
//   - together: The operations of a call get one timestamp, after all their reads. Two votes then cannot both stand.
//   - stored: A recent operation's TTL is shortened only once its edge is stored.
//   - one: Offsets, edges and counts change in one transaction, fenced by the
//     lease's epoch.
//   - no-ops: An operation is recorded even if it changes nothing.
//   - noblind: An aggregator never fills an empty cache entry. It revokes the entry's leases instead, so that readers
//     cannot fill the entry with an older count.
//   - redo: A window's transaction stores a list of the counters that it may change. After a crash, the next aggregator
//     publishes those counters to the cache.
//   - unite: Counters stay on that list until they are published.
//   - beat: Readers bypass the cache if the last heartbeat is over 2 s old.
//   - share: A count read from the database is offered to the cache.
//   - applied: A heartbeat states how far the log is applied, and no count
//     claims to be fresher.
//   - item: Sets and counts in memory are trusted for an item only by the heartbeats of its own partitions (trust.go).
//   - pending: A partial heartbeat names the ranges of the sets that lack notes, and readers use none of those.
//   - shared: A count that was read from the cache is no fresher than the last heartbeat that was not partial.
//   - repeat: A SetRun outlives a takeover only once the notes and announcements since its checkpoint are repeated.
//   - skip: A new operation does not queue behind a slow read. It is accepted without its snapshot, until its database is five
//     minutes behind (skip.go).
//   - backlog: Lag alone makes no read take turns, and a lenient read still does not guess.
//   - brief: A window is sized for half a second, so that it does not outlast its heartbeat.
//   - monotone: An instance never returns a count older than one still in its
//     in-process cache.
//
// Slots may move between databases while the service runs; see pkg/store/sharding/slots. An aggregator reads a database's slots whenever
// it renews its leases, which saves its process that poll. An instance gets the slot map from the databases that it
// queries.
//
// # Invariants
//
// I1: An acknowledged operation is in the log or in its instance's spool. The invariants I2, I3 and I6 of package tier1
// hold in every database snapshot, for the records that the database has applied.
//
// # Crashes
//
// A crash of an instance or aggregator loses nothing. If a database loses data, the data is restored from the log unless
// the records have expired. Losing the log loses the operations that were acknowledged but not yet applied.
//
// # Batching
//
// Under load, an aggregator starts a round in each of its two lanes at most every 100 ms, so that each holds more likes.
// A round is one transaction. If rounds are slow, a lane divides its partitions among several that run at once.
// Likes that the instance found to be new are inserted without a check. If one exists after all, or its user has been
// erased, the transaction fails and is repeated with the check.
//
// # Timestamps in the future
//
// An import can give an edge a timestamp in the future, and the next operation is stamped just after it. If that is
// more than 2 s ahead, the response waits up to 2 s for the aggregator. It then reports ErrUncertain, and the operation
// is still applied. An operation that was accepted without its read gets such a timestamp from the aggregator
// (repeats.go). Timestamps end in the year 2091.
//
// # Rejected designs
//
//   - Pending counts in Redis, added to the durable ones: the sum drifts and dips.
//   - A Bloom filter instead of reading the edge: imports and erasures bypass the log at this tier, so a filter that
//     follows the log would miss them.
//   - Noting a like in Redis beside the append, or after the response: a failed like shows, or a second click is answered
//     as a first.
//   - Offsets outside the database: a crash between the two commits counts twice.
//   - Aggregators that fill empty cache entries: an older count can arrive after a newer one was evicted.
package tier3
