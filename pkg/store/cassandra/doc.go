// Package cassandra keeps the edges of tiers 4 and 5 ([store.Registers]).
//
// An edge's state is one cell, written USING TIMESTAMP with the edge's clock. Cassandra's own conflict
// resolution thus keeps the newest state. No lightweight transactions are needed, and every write may be
// repeated. On equal timestamps Cassandra keeps the greater value. An unlike must win such a tie, as at every
// tier, so the cell begins with a flag that is set for an unlike. The time of the like follows the flag. An
// unlike is stored as a live row, because a tombstone would expire and let an old like come back.
//
// The package uses only CQL that ScyllaDB also supports.
package cassandra
