package localcache

import (
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
)

// recentFor is how long a locally cached edge may be newer than the shared cache. It is well above the maximum
// staleness of the shared cache at any tier.
const recentFor = 30 * time.Second

// userTimes holds, for each user, the time until which this cache may have newer edges than the shared cache, and the
// [RecentItems] of those edges in the low half. Times are in seconds since Cache.origin. Several users may share an element.
type userTimes [1<<16 + 1]atomic.Uint64

func (t *userTimes) of(user likes.UserID) *atomic.Uint64 { return &t[uint64(user)%uint64(len(t))] }

func (t *userTimes) add(e *likes.Edge, now time.Duration) {
	for known := t.of(e.User); ; {
		old := known.Load()
		if known.CompareAndSwap(old, uint64(seconds(now+recentFor))<<32|uint64(recentAt(old, now)|bitOf(e.Item))) {
			return
		}
	}
}

// RecentItems is a set of items that may have false positives. It is empty if it is 0.
type RecentItems uint32

func bitOf(item likes.Item) RecentItems { return 1 << (item.ID & 31) }

// Has reports whether the item may be in the set.
func (r RecentItems) Has(item likes.Item) bool { return r&bitOf(item) != 0 }

func recentAt(known uint64, now time.Duration) RecentItems {
	if uint64(seconds(now)) >= known>>32 {
		return 0
	}
	return RecentItems(known) //nolint:gosec // the low half
}

func seconds(d time.Duration) uint32 { return uint32(d / time.Second) } //nolint:gosec // overflows only after 136 years

// Recent returns the items on which the user's edges may be newer in this cache than in the shared cache. The caller can
// skip the lookup of all other edges.
func (c *Cache[K, V]) Recent(user likes.UserID, now time.Time) RecentItems {
	if c.users == nil {
		return 0
	}
	return recentAt(c.users.of(user).Load(), now.Sub(c.origin))
}
