// Package tier4 keeps the edges in Cassandra, so that the load of a viral item is not concentrated on one partition,
// one database row or one Redis key. tiers.Open adds three parts to tier 3:
//
//	Ledger       counts exactly although edges and counts share no transaction
//	bloomfilter  Bloom filters in Redis, which spare most reads of Cassandra
//	hotitems     promotes busy counters to a row and a cache entry for each stripe
//
// The edges are in the edge store, [store.Registers]. Counts and log offsets are in a SQL database. The API never writes
// Cassandra: it appends to the log, as at tier 3, and aggregators do the rest. A first like costs Cassandra three rows and
// no read. An unlike or a repeated like also costs three reads.
//
// # Commit first, write afterwards
//
// A window
//
//  1. writes its partitions' stored redo records to the registers, unless this process has already done so;
//  2. reads its users' erasures and the registers that the Bloom filter does not rule out, and
//     computes the deltas;
//  3. commits deltas, offsets and the changed registers, as the new redo record, in one fenced
//     transaction;
//  4. writes the changed registers.
//
// Writing the registers first could lose a like. After a crash, the log record would be applied again, find its
// register already written, and add nothing to the count. Because the commit comes first, the registers receive only
// committed writes, each with its own clock. So any process may write a redo record at any time, and an aggregator that
// has lost its lease does no harm. An edge's true state is the newer of its register and its entry in a redo record.
//
// If the database loses commits, replaying the log does not restore the counts, since the registers already have those
// records. A [Recounter] restores them.
//
// # Rejected design
//
// A first like cannot do without a statement. Only that shows that the Bloom filter is current and the user is not erased.
package tier4
