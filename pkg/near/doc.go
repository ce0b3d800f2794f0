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
// [Flights] allows one fetch per key. A caller fetches the keys that are not in
// flight as one batch, and waits for the others, unless their fetch is too old
// to be fresh. golang.org/x/sync/singleflight handles only single keys, so it
// would make 50 fetches for a page of 50.
//
// # Refresh-ahead
//
// A miss costs several times as much as a key in a large batch, and nearly
// every page would have one. Popular keys are therefore refreshed in the
// background just before they expire ([Cache.Renew]).
//
// # Layout
//
// Entries are sharded, with a mutex per shard to make compare-and-replace
// atomic. They hold no pointers, so the garbage collector does not scan them,
// as it would a library's linked list. bench_test.go measures the costs.
package near
