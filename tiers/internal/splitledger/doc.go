// Package splitledger counts exactly although edges and counts share no transaction: the edges
// are in [store.Registers] (Cassandra), counts and offsets in a SQL database.
//
// # Commit first, write afterwards
//
// A window
//
//  1. writes its partitions' stored redo records to the registers, unless this process has;
//  2. reads its users' erasures and the registers that the Bloom filter does not rule out, and
//     computes the deltas;
//  3. commits deltas, offsets and the changed registers, as the new redo record, in one fenced
//     transaction;
//  4. writes the changed registers.
//
// Writing the registers first would lose a like: after a crash the record is applied again, finds its
// register there and counts nothing. With the commit first, the registers receive only committed
// writes, each with its own clock. So any process may write a redo record at any time, and an
// aggregator that has lost its lease does no harm. The truth is the registers overlaid with the redo
// records.
//
// If the database loses commits, replaying the log does not restore the counts, since the
// registers already have those records. Reconcile does.
package splitledger
