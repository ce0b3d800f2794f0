package ids

import (
	"sync"
	"time"
)

// generation is how many ids each half of the cache holds: together about 30 MB.
const generation = 1 << 18

// digest is the keyed 128-bit hash of a name. The cache holds no text, so it need not hear of
// erasures.
type digest struct{ first, second uint64 }

// cached is a key, or 0 for an id that has none, and when to ask the store again.
type cached struct {
	key   int64
	until time.Duration
}

// cache forgets its older half when the newer one is full.
type cache struct {
	mu         sync.RWMutex
	young, old map[digest]cached
}

func (c *cache) get(d digest) cached {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if e, ok := c.young[d]; ok {
		return e
	}
	return c.old[d]
}

func (c *cache) put(d digest, e cached) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.key == 0 && c.young[d].key != 0 { // a slow lookup must not hide what was created meanwhile
		return
	}
	if c.young == nil || len(c.young) >= generation {
		c.old, c.young = c.young, make(map[digest]cached)
	}
	c.young[d] = e
}
