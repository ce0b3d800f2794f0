// Package near is the cache inside a process, in front of caches that are further
// away: it answers what was read a moment ago without asking anybody, it lets many
// callers that miss the same key ask once, and it remembers the last known value
// of a key for the time when nobody can be asked.
//
// # What is kept
//
// Per key a value and the instant as of which it was the newest to be had. It is
// fresh, and may be an answer, for as long as [Config.Fresh]; after that it stays,
// as the last known value, until keys that were not used lately make room. Values
// have an order: an older one never takes a newer one's place, so a slow read
// cannot undo what a write has put here meanwhile.
//
// # One flight for a key
//
// Callers that miss do so for batches of keys. [Flights] keeps for every key the
// one call that is fetching it: a batch fetches the keys that nobody is fetching,
// and waits for the others, unless their flight began so long ago that its answer would
// not be fresh any more. 2,000 callers of one cold key are one fetch, whether
// the key was ever cached or not, for the flight is there before the value is.
// (golang.org/x/sync/singleflight knows single keys only: a batch of 50 would be
// 50 fetches.)
//
// # Renewal
//
// A miss costs a request several times what a key costs in a large batch, and with many
// keys nearly every page has one. So keys that are read again and again are fetched anew in the
// background, shortly before they stop being fresh ([Cache.Renew]).
//
// # Layout
//
// Entries live in shards, each under a mutex, because "the newer value stays" is a
// comparison and a write in one step. They hold no pointers: with a library's linked
// list, every garbage collection visited each entry. See bench_test.go for what an
// entry and a lookup cost.
package near
