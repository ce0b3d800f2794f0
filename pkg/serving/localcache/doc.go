// Package localcache is an in-process cache in front of Redis. It serves recent
// values, merges concurrent misses, and keeps the last known values for
// outages.
//
// # Entries
//
// Each entry has a value and the time at which it was current. It is served for
// [Config.Fresh], and then kept as the last known value until it is evicted. An
// older value never replaces a newer one, so a slow read cannot undo a
// concurrent write.
//
// # Single flight
//
// [Flights] allows one fetch per key. A caller waits for the keys that are already being fetched, and fetches the rest
// in one batch. It does not wait for a fetch that started too long ago to give a fresh result.
// golang.org/x/sync/singleflight handles only single keys, so it would make 50 fetches for a page of 50 items.
//
// # Counts
//
// If counts simply expired, nearly every page of a large catalog would have a miss. [Counts] therefore keeps one record
// for each item until the [ChangeLog] names one of its counts. These rules keep a record correct:
//
//   - A writer announces a count after updating the shared cache, and before it deletes its dirty row or sends a heartbeat.
//     If the update fails, it may announce the count meanwhile too; see [Ages].
//   - A value is not kept beyond its TTL if a change was reported after its read began.
//   - An announced value replaces only a lower version of the same epoch, in a count that has followed all reports. It
//     never extends a record's life. Any other value invalidates the count, unless it is merely outdated.
//   - Repairs, deletions and sharded counters announce the key alone. A value from before such a report only invalidates.
//   - A gap in the log, or a new generation, invalidates all records.
//   - Records are served only for a second after a poll, and for no longer than their table's maximum age.
//
// Redis's own key tracking would cost it 140 bytes a key and a round trip before each cold read, and it reports nothing
// when the slot of a missing key moves. The log's price is that every instance reads every change. If changes outrun
// the log, counts expire with their TTL.
//
// # Layout
//
// The cache is divided into shards. Each shard has a mutex, so that comparing and replacing a value is atomic.
// Unlike the linked list of an LRU library, the entries hold no pointers, so the garbage collector does not scan
// them. bench_test.go measures the costs.
package localcache
