package localcache

import (
	"hash/maphash"
	"math/rand/v2"

	"likectl/pkg/base/cache/records"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// hasher returns a randomly seeded hash function for K. store.Key and likes.Edge get faster custom functions, because
// the runtime hashes padded structs field by field.
func hasher[K comparable]() func(K) uint64 {
	a, b, c := rand.Uint64(), rand.Uint64(), rand.Uint64() //nolint:gosec // the runtime seeds this generator randomly
	ofKey := func(k store.Key) uint64 {
		return withCounter(records.Mix(records.Mix(uint64(k.Item.ID)^a, uint64(k.Item.Type)^b), c), k.Counter) //nolint:gosec // overflow is harmless in a hash
	}
	ofEdge := func(e likes.Edge) uint64 {
		return records.Mix(records.Mix(ofKey(store.KeyOf(e))^a, uint64(e.User)^b), c) //nolint:gosec // overflow is harmless in a hash
	}
	for _, f := range []any{ofKey, ofEdge} {
		if f, ok := f.(func(K) uint64); ok {
			return f
		}
	}
	seed := maphash.MakeSeed()
	return func(k K) uint64 { return maphash.Comparable(seed, k) }
}

// withCounter combines an item's hash with a counter. It leaves the low bits unchanged, because they select the shard.
// All counts of an item are thus read under one lock, and refreshed by one command.
func withCounter(item uint64, c likes.Counter) uint64 {
	return item + uint64(c)*0x9e3779b1<<32 //nolint:gosec // overflow is harmless in a hash
}
