// Package redis keeps the cells of a shared cache ([store.Cells]) in Redis 7 or
// Redis Cluster, by go-redis. Nothing is ever only here: whatever is lost costs a
// read of the database. docs/redis.md has the table of keys.
//
// # One key per cell
//
// A cell is one hash: field v is its value, and each mark is a field beside it.
// So value and marks expire together and are evicted together, and no call
// has to span the slots of a cluster. See [store.Cells]
// for what the marks are for and codec.go for the text of a value.
//
//	Get   INFO replication, then HGET (counters) or HGETALL (edges)
//	Mark  HSET and PEXPIRE NX, in case the cell is new
//	Put   put.lua: compare and set
//
// # One round trip per node and call
//
// The driver's cluster client knows which node has which slot. Keys are grouped
// by that here and sent as one pipeline to each node, because the driver's own
// pipelines send what was refused again and again, which is for the caller to
// decide: there is a database to ask instead. Only a script is repeated, if a node
// does not know it or refuses it for several keys; put.lua
// does no harm twice. What is answered MOVED, or not at all, fails for the caller
// and has the state of the cluster read again at once, so that the next call is
// right.
//
// # What does not count as a value
//
// A value of another replication id (history.go says why), one that cannot be
// read, and a key of another type are misses. The latter two are removed as they are
// met, so that they can be filled again.
package redis
