// Package postgres stores edges and counters in PostgreSQL, using pgx. A batch
// of writes is one statement, so it costs one round trip and one disk flush.
//
// # Concurrent batches are exact
//
// Transactions are READ COMMITTED. INSERT … ON CONFLICT DO UPDATE waits for the
// row lock and then sees the current row, not the statement's snapshot. The old
// state is therefore taken from that row (was = e.liked), and the counter
// changes by liked − was. Reading it from the snapshot would count two
// concurrent first likes by one user twice.
//
// An unchanged count is read by a volatile function after all edges are locked,
// which gives it a newer snapshot. Otherwise "already liked" could come with a
// count that lacks that like.
//
// Tally events are never updated, and INSERT … ON CONFLICT DO NOTHING waits for
// a concurrent duplicate.
//
// # Writers do not deadlock
//
// Every statement locks edges (or events) in key order, then counters in key
// order. The input arrays are sorted, unnest preserves their order, and the
// sorted list of counters is complete only after every edge is locked. A repair
// takes its own advisory lock and then one counter.
//
// # Abandoned writes are not applied later
//
// Issued operations win regardless of their clock, so a batch delayed in a
// socket buffer could undo newer operations. Each statement therefore carries
// its sender's deadline, in server time, and applies nothing if it starts
// later. The statement timeout ends one that has started. Catalog writes carry
// a deadline too, so that a private item cannot become public again.
//
// # Timing does not reveal private items
//
// The visibility query makes the same index lookups whether or not the item
// exists. A missing item's owner is looked up as user 0, and the query adds
// counts where "exists" and "or" would short-circuit.
//
// # Cache invalidation
//
// With Config.Cached, every write statement also inserts a row into
// cache_dirty; see [store.DirtyLog]. Deleting that row does not wait for the
// disk, since a row that reappears is just processed again.
//
// Versions and clocks increase only within one history, and a failover starts a
// new one. Results carry the epoch of their connection: the epoch in
// likectl_meta combined with the server's timeline. Once a newer history is
// seen, connections to an older one are discarded. This guards against split
// brain.
//
// # Each log record counts once
//
// A window ([Store.CommitWindow]) is a pipeline of statements in one transaction. The first locks the
// partitions' rows and fails unless leases and offsets match. It is a function, so that it reads them after
// locking. The next statements write first-time likes, other replays, and events. The likes and the replays lock
// in key order separately, so a window can deadlock with an import; one of them is retried. An advisory lock
// separates rewinds from windows, because a rewind raises the epoch of all partitions.
//
// # Session settings
//
// Each connection sets the isolation level, synchronous_commit and the
// statement timeout, and prepares its statements. It forces nested loops over
// primary keys, because a table scan planned for a small table would stay
// cached as the table grows. Behind a pooler, each transaction sets these
// itself; see settings.go.
package postgres
