// Package near is an in-process cache in front of Redis. It serves recent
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
// # Refresh-ahead
//
// Fetching a key after a miss costs several times as much as fetching it in a large batch. If keys
// simply expired, nearly every page would have a miss. Popular keys are therefore refreshed in the
// background just before they expire ([Cache.Renew]).
//
// # Layout
//
// The cache is divided into shards. Each shard has a mutex, so that comparing and replacing a value is atomic.
// Unlike the linked list of an LRU library, the entries hold no pointers, so the garbage collector does not scan
// them. bench_test.go measures the costs.
package near
