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
package cassandra
