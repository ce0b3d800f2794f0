package tier2

import (
	"math"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
)

// count is a count in the in-process cache.
type count = localcache.Count

// edge is an edge in the in-process cache.
type edge struct {
	store.CacheValue
	since int64 // when the like began, in microseconds since 1970; 0 if unknown
	stale bool
	own   bool // this instance has committed it
}

func olderEdge(a, b edge) bool { return a.YieldsTo(b.CacheValue, true) }

// gone is the version of an edge whose user is erased.
const gone = math.MaxInt64

// clockOf returns a cached edge's clock, or 0 if its user is erased.
func clockOf(v store.CacheValue) likes.Clock {
	if v.Version == gone {
		return 0
	}
	return likes.Clock(v.Version)
}

func answer(c *count, source likes.Source) likes.Count {
	if c.Stale {
		source = likes.FromStale
	}
	n := likes.Count{N: c.N, AsOf: time.UnixMicro(c.AsOf).UTC(), Source: source}
	if c.Version != 0 { // a count that was never written keeps the zero CountVersion
		n.Version = likes.CountVersion{Epoch: c.Epoch, N: c.Version}
	}
	return n
}

func (e edge) answer() likes.Membership {
	m := likes.Membership{Liked: e.N != 0, Clock: clockOf(e.CacheValue), Stale: e.stale}
	if m.Liked && e.since != 0 {
		m.LikedAt = time.UnixMicro(e.since).UTC()
	}
	return m
}

// floor is the minimum version that tokens require of an item's count.
type floor struct {
	// asked means that the request has a version token for the item.
	asked bool
	// value holds the required epoch and the minimum version.
	value store.CacheValue
	// edges holds the tokens that lack the version of a count. Such tokens come from tier 1, replays and spooled
	// operations. They can be checked only by reading the edge's timestamp from the primary.
	edges []likes.Version
}

// floorOf returns the minimum version of counter k that satisfies the version tokens.
func floorOf(seen []likes.Version, k store.Key) (f floor) {
	for _, v := range seen {
		if store.KeyOf(v.Edge) != k {
			continue
		}
		f.asked = true
		mark, ok := parseMark(v.Mark)
		if !ok {
			f.edges = append(f.edges, v)
			continue
		}
		if asked := (store.CacheValue{Epoch: v.Epoch, Version: mark}); f.value.Before(asked) {
			f.value = asked
		}
	}
	return f
}

func parseMark(m likes.Mark) (n int64, ok bool) {
	if len(m) != markBytes {
		return 0, false
	}
	for i := range markBytes {
		n = n<<8 | int64(m[i])
	}
	return n, n > 0
}

// satisfiedBy reports whether the cached value v is known to have at least the version that f requires. A value from another
// epoch cannot be compared, so it does not qualify.
func (f floor) satisfiedBy(v store.CacheValue) bool {
	return !f.asked || len(f.edges) == 0 && v.Epoch == f.value.Epoch && v.Version >= f.value.Version
}
