// Package redis implements the shared cache ([store.SharedCache]) on Redis 7 or Redis
// Cluster, using go-redis. Everything in it can be reloaded from the database.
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
//
// # Keys
//
//	key                           contents                                              expires after
//	i:TYPE:ID                     all counts of an item                                 redis.counter_ttl
//	c:COUNTER:TYPE:ID             one count, while a release up to d088aaae runs        redis.counter_ttl
//	{TAG}c:…                      one shard of a hot counter                            redis.counter_ttl
//	u:USER                        all reactions of an active user, 29 bytes each        redis.counter_ttl
//	e:COUNTER:TYPE:ID:USER        tier 2: a recently written edge                       redis.recent_ttl
//	r:e:COUNTER:TYPE:ID:USER      from tier 3 on: an edge's newest operation            redis.recent_ttl or applied_ttl
//	changed                       the log of changed counts, at most 400 kB             24 hours without a write
//	owner                         the identity of the store that uses this Redis        never
//	beats, beats:DATABASE         the aggregators' heartbeats; see beats.go             never
//	slowreads                     tells the aggregators that reads pile up              1 second
//	f:{TOPIC:DATABASE:PARTITION}  a Bloom filter                                        7 days without a service
//	f:{…:draft}, f:{TOPIC:plan}   a filter that is being rebuilt, and the plan for it   7 days
//	hll:{COUNTER:TYPE:ID}:REGION  tier 5: a HyperLogLog of a hot item's likers          24 hours after it was hot
//	v:HASH                        with spread items: a viewer's blocks or follows       5 minutes
//	l:{HASH}:BUCKET               the state of a rate limit                             the time to refill the quota
//
// COUNTER and TYPE are the stored numbers. The configured TTLs vary by 10 %. An entry that holds only leases expires
// after 20 s. After a migration, cache keys have a prefix such as "tq3k1c:".
//
// Three keys matter beyond their own master. Without changed, instances keep counts only for near.fresh. Without beats,
// they bypass the caches. Without owner, an instance that starts bypasses all of Redis.
//
// Instances check owner twice a second, and put it back if it is missing. If it has not been renewed for 15 s, another
// store may take Redis over, and then ignores the earlier entries.
package redis
