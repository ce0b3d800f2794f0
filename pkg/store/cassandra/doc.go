// Package cassandra keeps the edges of tiers 4 and 5 ([store.Registers]).
//
// A register is one cell, written USING TIMESTAMP with the register's clock, so Cassandra's own conflict
// resolution is the replay rule: no lightweight transactions, and every write may be repeated. On equal
// timestamps the greater value wins. The cell therefore begins with a flag that is set for an unlike, which wins
// such a tie at every tier; the time of the like follows. An unlike is a live row, since a tombstone would
// expire and let an old like come back.
//
// The package uses only CQL that ScyllaDB also supports.
package cassandra
