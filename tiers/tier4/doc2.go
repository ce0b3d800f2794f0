// Package tier4 keeps counts exact although edges and counts cannot change in one transaction. The edges are in the
// edge store, [store.Registers] (Cassandra). Counts and log offsets are in a SQL database.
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
package tier4
