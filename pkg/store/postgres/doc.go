// Package postgres stores edges and counters in PostgreSQL, using pgx. A batch
// of writes is one statement, so it costs one round trip and one disk flush.
//
// # Concurrent batches are exact
//
// Transactions are READ COMMITTED. INSERT … ON CONFLICT DO UPDATE waits for the
// row lock and then sees the current row, not the statement's snapshot. The
// statement takes an edge's old state from that row (was = e.liked), and
// changes the counter by liked − was. If the old state came from the snapshot,
// a like that is sent twice at once would be counted twice.
//
// If a batch leaves a count unchanged, a volatile function reads that count
// after all edges are locked. A volatile function gets a newer snapshot than
// its statement. Without it, a response could say "already liked" with a count
// that does not yet include the like.
//
// Tally events, such as views, are never updated. If two batches insert the
// same event, ON CONFLICT DO NOTHING makes the second batch wait and then skip
// the event.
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
// A new operation, unlike a replay, overwrites an edge whose clock is
// slightly later or in the future. A batch delayed in a socket buffer could therefore undo newer
// operations. To prevent that, each statement carries its sender's deadline, in
// server time, and applies nothing if it starts later. A statement that has
// already started is limited by the statement timeout. Catalog writes carry a
// deadline too, so that a delayed write cannot make a private item public
// again.
//
// # Timing does not reveal private items
//
// The visibility query makes the same index lookups whether or not the item
// exists. For a missing item, it uses user 0 as the owner. It sums count(*)
// results instead of using "exists" and "or", which would short-circuit.
//
// # Cache invalidation
//
// With Config.Cached, every write statement also inserts a row into
// cache_dirty; see [store.DirtyLog]. Deleting that row does not wait for the
// disk, since a row that reappears is just processed again.
//
// A failover can lose commits, which sets counter versions and edge timestamps
// back. They are therefore comparable only within one history, the period
// between two failovers. Each result carries an epoch that identifies its
// history. The epoch combines a number in likectl_meta with the server's
// timeline. Once the store has seen a newer history, it discards connections to
// an older one. This guards against split brain. Each start of the server raises
// the number, because it may run on a restored backup.
//
// # Each log record counts once
//
// [Store.CommitWindow] applies a window, a batch of log records, with several
// statements in one transaction. The first statement locks the row of each log
// partition, and fails unless the stored lease and offset match the window's.
// It does so in a SQL function, so that the rows are read after they are
// locked. The next statements write new edges, other edges, and events.
//
// Each statement locks rows in key order, but the window as a whole does not. A
// window can therefore deadlock with an import, and one of the two is then
// retried.
//
// [Store.Rewind] raises the epoch, which all partitions share. An advisory lock
// keeps it from running during any window.
//
// # Session settings
//
// Each connection sets the isolation level, synchronous_commit and the
// statement timeout, and prepares its statements. It also disables sequential
// scans, hash joins and merge joins. Otherwise a plan that suits a small table
// would stay cached as the table grows. Behind a connection pooler, each
// transaction applies these settings itself; see settings.go.
package postgres
