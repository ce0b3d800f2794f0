// Package cassandra keeps the edges of tiers 4 and 5 ([store.Registers]).
//
// An edge's state is one Cassandra cell, written USING TIMESTAMP with the edge's clock. Cassandra keeps the cell with the
// highest timestamp, so the newest state wins. No lightweight transactions are needed, and every write may be repeated.
//
// On equal timestamps Cassandra keeps the greater value. An unlike must win such a tie, as at every tier, so the cell
// begins with a flag that is set for an unlike. The time of the like follows the flag.
//
// An unlike does not delete the row. Cassandra eventually forgets a deletion, and an old like could then come back.
//
// The package uses only CQL that ScyllaDB also supports.
//
// # Tables
//
//	table        partition key                     clustering                 used for
//	item_likes   counter, item type, item, stripe  user                       counting, likers, reconcile, export
//	user_likes   user                              counter, item type, item   has_liked, a user's likes, erasure
//	item_latest  as item_likes                     time, user (descending)    latest likers
//
// The cell is the column state. It has 9 bytes: the flag, and the time in microseconds since 1970.
//
// Up to ten small partitions that one node holds share a read or an unlogged batch, which stays below Cassandra's
// default warning thresholds.
package cassandra
