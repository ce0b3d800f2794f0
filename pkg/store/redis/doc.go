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
// Keys are grouped by node, and each node gets one pipeline. The driver's cluster pipelines are not used, because they
// keep retrying when callers would rather fall back to the database. Only the idempotent put.lua is retried: when a
// node has not loaded the script, or rejects a call with several keys. After MOVED or a timeout, the call fails and the
// cluster state is reloaded for the next call.
//
// # Misses
//
// A value written under another replication id is treated as a miss; see history.go. Malformed values and keys of the
// wrong type are misses too. Their keys are deleted so that they can be refilled.
package redis
