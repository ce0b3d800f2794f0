// Package redis implements the shared cache ([store.Cells]) on Redis 7 or Redis
// Cluster, using go-redis. Everything in it can be reloaded from the database.
// docs/redis.md lists the keys.
//
// # One key per entry
//
// A cache entry is one Redis hash. The field v holds the value, and each lease (mark) has a field of its own. The value
// and the leases thus expire and are evicted together, and no command spans cluster slots. codec.go describes the format
// of the value. The methods send these commands:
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
// Each value carries the replication id of the master that it was written to. A value whose id is not the current one
// predates a failover or restart, and is treated as a miss; see history.go. Malformed values and keys of the wrong type
// are misses too. Their keys are deleted so that they can be refilled.
package redis
