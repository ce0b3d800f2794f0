package near

import (
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
)

// recentFor is how long a locally cached edge may be newer than the shared cache. It is well above the maximum
// staleness of the shared cache at any tier.
const recentFor = 30 * time.Second

// userTimes holds, for each user, the time until which this cache may have newer edges than the shared cache. Times
// are in seconds since Cache.origin. Several users may share an element.
type userTimes [1<<16 + 1]atomic.Uint32

func (t *userTimes) of(user likes.UserID) *atomic.Uint32 { return &t[uint64(user)%uint64(len(t))] }

func seconds(d time.Duration) uint32 { return uint32(d / time.Second) } //nolint:gosec // overflows only after 136 years

// HasRecent reports whether any of the user's edges may be newer in this cache than in the shared cache. It usually
// returns false, and the caller can then skip the lookup of each edge.
func (c *Cache[K, V]) HasRecent(user likes.UserID, now time.Time) bool {
	return c.users != nil && seconds(now.Sub(c.origin)) < c.users.of(user).Load()
}
