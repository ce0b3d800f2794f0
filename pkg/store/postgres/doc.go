// Package postgres keeps edges and counters in PostgreSQL 14 or later, by
// pgx. A batch of writes is one statement in a transaction of its own, hence one
// round trip and one flush to disk, however many likes are in it.
//
// # Why concurrent batches are exact
//
// All transactions are READ COMMITTED. INSERT … ON CONFLICT DO UPDATE waits for
// the row's lock and then works on the row as it is, not as the statement's
// snapshot shows it. So the old state is taken from the row itself (was =
// e.liked) and the counter changes by liked − was. Reading the old state in
// another part of the statement would read the snapshot, and of two concurrent
// first likes by one user both would count.
//
// The count of an item whose counter the batch does not change is read by a
// volatile function, called after all edges are locked: its snapshot is newer
// than the locks. The statement's own snapshot can be older than the like that
// it found, and then "you already like this" would come with a count without
// that like.
//
// Events of tallies are exact for a simpler reason: they are inserted and never
// updated, and INSERT … ON CONFLICT DO NOTHING waits for an equal event in flight.
//
// # Why writers do not deadlock
//
// Every statement locks edges (or events) in key order, then counters in key
// order: the
// arrays come sorted, unnest keeps their order, and the counters are upserted
// from a sorted list that is complete only once every edge is locked. A repair
// takes an advisory lock that only repairs take, then one counter.
//
// # Why a batch that was given up does not come back
//
// Issued operations win whatever their clock. A batch whose sender gave up, and
// which waits in some kernel's buffer or before a server that stands still, would
// undo operations that were answered since. Its statement therefore names the
// instant at which the sender gives up, by the server's clock, and applies
// nothing if it begins later. What has begun ends by the statement timeout.
//
// Writes of the catalog (items, blocks, follows) name the instant too: what became
// private since must not become public again. They touch one row each, so no two of
// them can deadlock.
//
// # Why an item that may not be seen costs what none costs
//
// The facts about an item are five searches in indexes, whatever they find: the
// owner of an item without a row is looked up as user 0, and counts are added where
// "exists" and "or" would leave searches out.
//
// # What a cache is told
//
// With Config.Cached every transaction that may change an edge or a counter inserts
// one row into cache_dirty, in the same statement: see [store.DirtyLog]. The row is
// removed without waiting for the disk: one that comes back costs a look.
//
// Versions and clocks grow within a history only, and a promoted replica begins a new
// one. What is read carries the epoch of the connection that read it: the epoch of
// likectl_meta and, below it, the server's timeline. A connection of an older history
// than one that has answered is not used again, so that two servers that both believe
// to be primary are not both believed.
//
// # Why a record of the log counts once
//
// A window ([Store.CommitWindow]) is several statements that are sent together, with
// nothing between them that ends the transaction: the first one locks the rows of its
// partitions and fails all unless they are held, and applied so far, as the window says.
// It is a function, so that what it compares is read after it has the locks. Then come
// the statements of first likes, of other replays and of events. The first two each lock in key
// order, so a window and an import of the same edges may deadlock; one is repeated. A rewind and the windows exclude each other by
// an advisory lock, since the epoch that a rewind raises belongs to the counts of all
// partitions.
//
// # What the session fixes
//
// Each connection sets the isolation level, synchronous_commit and the statement
// timeout, prepares the statements once, and pins their plans to nested loops
// over the primary keys: a plan made while a table is small would otherwise be
// kept, with its table scan, while the table grows. Behind a connection pooler
// each transaction does so for itself: see settings.go.
package postgres
