// Package tier2 puts a shared Redis cache in front of one database. Postgres
// remains the source of truth, and a value served from Redis is at most two
// seconds old, even under failures. docs/operations.md describes outages.
//
// # Problem
//
// Reads outnumber likes a hundred to one. With plain cache-aside, an entry can stay wrong until it expires an hour later.
// This can happen in four ways. A process dies between writing the database and writing the cache. A slow reader
// overwrites a newer value. A newer value is evicted just before a reader stores an older one. Or Redis or Postgres fails
// over and loses writes.
//
// # Flow
//
//	Apply   batch → commit with a dirty row → note in the user's set → respond
//	bulk    every 0.1 s: update cache → fill → announce the new counts → delete rows
//	Counts  in-process cache → Redis → lease, read the primary, fill
//	Has     the user's set, or in-process cache → unleased entry → primary; then the spool
//	pass    every 0.5 s on each instance: rows older than 0.3 s → update cache → announce → delete rows → poll
//
// A cache entry holds a count or an edge, plus the leases of operations that are filling it; see
// [store.SharedCache]. Committing a batch waits for one round trip to Redis. A cache miss costs four round trips, which
// concurrent reads share (pkg/serving/localcache, [sharedcache.SharedReader]).
//
// A commit takes no leases. It updates counts that are already cached, and deletes the entries of its edges. This
// revokes the leases of concurrent readers, so they cannot store an outdated value (rule R2 below). While writes
// are few, their entries are then filled, as a reader would fill them.
//
// # Rules
//
// TestEveryRuleIsNeeded shows a failure for each rule removed. TestSimulation
// checks all of them under crashes, stalls, lost and delayed messages,
// partitions, evictions, FLUSHALL and lossy failovers.
//
//   - R1: Every transaction inserts a dirty row that lists its changes. The row
//     is deleted by id, after all its cache updates are confirmed.
//   - R2: Filling an empty entry requires a lease that was confirmed before the
//     database access and is still in the entry.
//   - R3: A value is replaced only by a newer one, by epoch and version.
//   - R4: Data written under another Redis replication id, as before a failover, counts as a miss. TTLs are short while
//     the id is new (pkg/store/redis).
//   - R5: A value from an outdated epoch is a miss. Each pass reads the epoch.
//   - R6: An instance bypasses the cache if its last complete pass began over
//     1.5 s ago.
//   - R7: A read may join a fetch in progress only if that began less than a
//     second ago.
//   - R8: A spooled operation gets a timestamp that is ahead of every instance's clock. The operation is neither
//     acknowledged nor replayed until that time has passed.
//   - R9: An operation with an uncertain commit is spooled, but acknowledged
//     only after that commit's deadline. Until then its instance holds back
//     other writes to the edge. A late commit would otherwise undo a click that
//     its timestamp cannot order, as on an edge whose clock is in the future.
//
// Package localcache has the rules for announcing and polling changed counts, and package fallback those for reading the primary
// while the cache is bypassed.
//
// Reads ignore an edge's cache entry while it has a lease, which writers of earlier releases take. This makes results
// fresher, but is not required for correctness.
//
// # Invariants
//
// Tier 1's I1, I2, I3, I6 and I8 hold in Postgres, except that Accepted writes
// are in the spool. In addition:
//
//   - C1: A count or membership was exact at some instant at most 3 s before
//     the read: 2 s in Redis plus 1 s in the process.
//   - C2: A read with a version token includes that operation, on every
//     instance, or fails with ErrNotYet.
//   - C3: Once traffic stops and no dirty rows remain, every cached value is
//     exact.
//   - C4: The last acknowledged operation wins, including Accepted ones.
//     Overlapping operations may take either order.
//
// # Outages and crashes
//
// While Redis is down, dirty rows accumulate and reads go to the primary. While the primary is down, new operations get a
// timestamp and are spooled, and replays are rejected. Reads then return the newest value from a replica or a cache,
// flagged as stale. An item with no known value gets an error. Each instance detects outages for itself ([breaker.Breaker]).
// Operations are also spooled for a second after a commit has timed out.
//
// A crash of the process or of Redis loses nothing. A Postgres crash has the same effect as at tier 1. Losing an
// instance's disk loses the operations in its spool.
//
// # Rejected designs
//
//   - Writing a dirty row only after a cache failure: a crash leaves no row.
//   - Deleting dirty rows by item: this also deletes rows of batches in
//     progress.
//   - A short TTL instead of leases: a stalled fill outlives it.
//   - Comparing only versions on a fill: an eviction lets an older value in.
//   - Answering a repeated like from the cache without recording it: a delayed
//     older operation then wins.
//   - Trusting an unconfirmed lease, or taking it during the commit: both break
//     R2.
//   - Spooling likes while Postgres is busy: the replay competes for the same disk, other instances miss those likes, and a
//     lost instance would lose them without any outage.
//
// # Feeds
//
// Each instance keeps an item's text id, visibility and counts in one record (package localcache). A feed of five items or
// more adds an item to Redis only once it changes or has been read 16 times. While Postgres is down, a rarely read item
// is therefore known only to the instances that have read it.
//
// An instance keeps counts only for near.fresh, and reads them through Redis, in these cases:
//
//   - More than 32,768 counts change between two polls, or one process changes 131,072 in a second.
//   - Redis was first used, restarted or failed over in the last six seconds.
//   - A migration is running, or near.fresh is below a second.
//
// A user's first feed stores that user's reactions in one Redis entry or, for a long history, fingerprints of their items
// (package reactioncache). The database answers for the items that match a fingerprint, for users with 25,000 edges or more, and
// during a migration. A membership from an edge's own cache entry has no LikedAt.
package tier2
