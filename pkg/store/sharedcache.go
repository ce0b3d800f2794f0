package store

import (
	"context"

	"likectl/pkg/likes"
)

// CacheKey identifies an entry of the shared cache. The entry holds an item's count if User is 0, and
// otherwise the state of an edge.
type CacheKey = likes.Edge

// CacheValue is a cached count or edge state.
type CacheValue struct {
	// Epoch and Version order the values of one entry, Epoch first. The version of a count is
	// [likes.CountVersion].N. The version of an edge is its clock.
	Epoch   likes.Epoch
	Version int64
	// N is the count. For an edge it is 1 if liked, else 0.
	N int64
}

// Before says whether v is older than o.
func (v CacheValue) Before(o CacheValue) bool {
	return v.Epoch < o.Epoch || v.Epoch == o.Epoch && v.Version < o.Version
}

// YieldsTo reports whether o should replace v in the cache. That is the case if o is newer. For an edge, an unlike also
// replaces a like with the same clock, as in [likes.Register.Replay].
func (v CacheValue) YieldsTo(o CacheValue, edge bool) bool {
	return v.Before(o) || edge && !o.Before(v) && v.N != 0 && o.N == 0
}

// CacheEntry is the result of reading a cache entry.
type CacheEntry struct {
	CacheValue
	// Present means that the entry has a value that was written since the cache node's last failover or restore. If
	// Present is false, all other fields except Err are zero.
	Present bool
	// Leased means that an operation holds a lease on the entry, so the edge may
	// be changing. It is not reported for counters.
	Leased bool
	// Err is set if the entry's node was unreachable.
	Err error
}

// LeaseID identifies an operation's lease on cache entries. It is unique across
// all processes.
type LeaseID [16]byte

// SharedCache is the cache that instances share. Each entry holds a value and any number of leases, which the method names call
// marks. A lease announces that an operation is about to change the entry.
//
// A caller takes a lease before it reads or writes the database. It may fill an empty entry only if its lease is still
// there. Expiry and eviction remove an entry's leases together with its value. A slow caller therefore cannot store a
// stale value after a newer value was evicted. Package tiers/tier2 explains the protocol.
//
// All methods are safe for concurrent use and make one round trip per node.
// out[i] belongs to keys[i]. If a node is down, only its own entries fail.
type SharedCache interface {
	// Get reads entries. A value written before a failover or a restore of the
	// cache counts as missing.
	Get(ctx context.Context, keys []CacheKey, out []CacheEntry)
	// TakeLeases takes a lease on each entry, including empty ones. After an error the
	// lease may or may not exist; both are safe.
	TakeLeases(ctx context.Context, id LeaseID, keys []CacheKey, out []error)
	// Put tries to store a value in each entry, and releases the lease with the given id. An existing value is replaced
	// according to [CacheValue.YieldsTo]. An empty entry is filled only if it still holds that lease. Otherwise it stays
	// empty, and its other leases are revoked. A caller without a lease passes the zero LeaseID. A nil error guarantees
	// that the entry holds nothing older than the given value.
	Put(ctx context.Context, id LeaseID, keys []CacheKey, values []CacheValue, out []error)
	// Drop deletes entries that are known to be wrong, with their leases. After
	// an error the entry may still exist.
	Drop(ctx context.Context, keys []CacheKey, out []error)
}
