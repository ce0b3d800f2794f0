package near

import (
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
)

// recentFor is well above the staleness that any tier allows its shared cache.
const recentFor = 30 * time.Second

// userTimes holds the time, in seconds, until which each user's cached edges count as recent.
// Several users may share an entry.
type userTimes [1<<16 + 1]atomic.Uint32

func (t *userTimes) of(user likes.UserID) *atomic.Uint32 { return &t[uint64(user)%uint64(len(t))] }

func seconds(d time.Duration) uint32 { return uint32(d / time.Second) } //nolint:gosec // 136 years

// HasRecent reports whether the cache may have an edge of the user that is newer than the shared
// cache. It spares most pages a lookup for each of their edges.
func (c *Cache[K, V]) HasRecent(user likes.UserID, now time.Time) bool {
	return c.users != nil && seconds(now.Sub(c.origin)) < c.users.of(user).Load()
}
