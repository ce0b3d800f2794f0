package near

import "unsafe"

// prefetchBatch is how many entries are loaded at a time. They stay in the first-level cache.
const prefetchBatch = 64

// Prefetch loads the entries of n keys into the CPU cache before they are looked up. This overlaps the memory stalls,
// which the lookups' locks would serialize.
func (c *Cache[K, V]) Prefetch(n int, key func(int) K) {
	var room [prefetchBatch]*slot[K, entry[V]]
	for from := 0; n > 1 && from < n; from += len(room) {
		homes := room[:min(len(room), n-from)]
		for i := range homes {
			s, hash := c.shard(key(from + i))
			slots := *s.shared.Load()
			homes[i] = &slots[scale(hash, len(slots))]
		}
		touch(homes)
	}
}

// touch reads the first and the last byte of each value, without its lock. Nobody uses the sum:
// it only keeps the compiler from leaving out the reads.
//
//go:norace
//go:noinline
func touch[T any](values []*T) (sum byte) {
	for _, v := range values {
		b := unsafe.Slice((*byte)(unsafe.Pointer(v)), unsafe.Sizeof(*v)) //nolint:gosec // the value's own bytes
		sum += b[0] + b[len(b)-1]
	}
	return sum
}
