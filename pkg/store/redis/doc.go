// Package redis implements the shared cache ([store.Cells]) on Redis 7 or Redis
// Cluster, using go-redis. Everything in it can be reloaded from the database.
// docs/redis.md lists the keys.
//
// # One key per entry
//
// An entry is a hash, with its value in field v and one field per lease (mark).
// Value and leases thus expire and are evicted together, and no command spans
// cluster slots. codec.go has the value format.
//
//	Get   INFO replication, then HGET (counters) or HGETALL (edges)
//	Mark  HSET, and PEXPIRE NX in case the entry is new
//	Put   put.lua: compare and set
//
// # One round trip per node
//
// Keys are grouped by node and sent as one pipeline each. The driver's cluster
// pipelines would keep retrying, whereas callers prefer to fall back to the
// database. Only the idempotent script is retried, if a node lacks it or
// rejects multiple keys. MOVED or a timeout fails the call and reloads the
// cluster state for the next one.
//
// # Misses
//
// A value from another replication id is a miss; see history.go. So are
// malformed values and keys of the wrong type, which are deleted so that they
// can be refilled.
package redis
