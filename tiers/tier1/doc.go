// Package tier1 uses a single database. The edge table's primary key makes a
// user count once, and transactions keep counts exact. See docs/tiers.md for
// settings and failures.
//
// # Design
//
// A like must be durable and counted before it is acknowledged. With one transaction per like, each like of a popular
// item would wait for the counter's row lock until the previous commit had reached the disk. Tier 1 therefore commits
// likes in batches (pkg/serving/writepath):
//
//	Apply → validate → lane by item → batch → fold → one transaction → results
//	Counts, Has, Likers, LikedBy → one query
//
// On SQLite, Counts and Has are answered from the store's memory, which is exact.
//
// Each batch locks edges and then counters, in key order.
//
// Each view or share is stored as a row, keyed by counter, item and event id. The counter grows by the number of rows
// inserted, so a retried event counts once. A throttled worker deletes rows older than events.retention, which must
// exceed any client's retry period. Deleting these rows does not change the counts.
//
// # Invariants
//
//   - I1: A successful write was committed and flushed before the response.
//   - I2: An edge has one row, so a user counts at most once.
//   - I3: In every snapshot, a counter such as likes equals the number of its liked edges, because both change in one
//     transaction. A tally equals the number of events ever inserted. An event that is repeated within events.retention
//     counts once.
//   - I4: A count was exact at some instant during the read.
//   - I5: A read includes every write acknowledged before it began, on every
//     instance.
//   - I6: The last acknowledged operation on an edge wins, because its clock is
//     raised above the stored one. An unacknowledged write from a crashed
//     instance may still take effect for up to write.timeout, even after a
//     later one.
//   - I8: No write of an erased user is applied. Every transaction checks the
//     erasures, and an erasure waits for all older transactions
//     ([store.Users]).
//
// # Crashes
//
// A process crash loses no acknowledged write, and writes in flight can safely be repeated. A database crash loses none
// either, provided that fsync, synchronous_commit and full_page_writes are on. These settings are checked at startup.
// Nothing is accepted while the database is down.
//
// # Rejected designs
//
//   - Counting edges on every read: it scans all likes of every item shown.
//   - A fixed number of lanes, or of places for writes: many cost a third of the likes in memory, and slow the feeds in a
//     burst. Few leave a fast disk idle.
//   - Reading an edge's old state in a CTE: it would use the statement's snapshot, so two concurrent first likes by one
//     user would both count. The column "was" instead captures the old state under the row lock.
//
// # Memory on SQLite
//
// The store keeps up to 64 MiB of counts and 32 MiB of users' reactions, and SQLite up to 64 MiB of pages for writes.
// All three shrink under a memory limit. A user with more than 32 edges, including unlikes, costs one query for each
// feed.
package tier1
