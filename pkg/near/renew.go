package near

import (
	"context"
	"slices"
	"time"
)

const (
	// MinRenewal is the usual number of keys from which a renewal saves work.
	MinRenewal = 64
	// credit is how many renewals a use earns. A miss costs more than that many, and with 50 keys
	// on a page even rare ones delay many pages.
	credit = 4
	// renewalBatch keeps a round trip at a few milliseconds. In a busy process each one waits for
	// its turn, so with many small ones keys would expire first.
	renewalBatch = 1024
	// minRenewalPause bounds the work for a cache whose entries are hardly ever fresh.
	minRenewalPause = 20 * time.Millisecond
)

// renewal is a key that was used, and the time of the value that it had then.
type renewal[K comparable] struct {
	key K
	at  time.Duration
}

// Use is Fresh, and has [Cache.Renew], which must be running, renew a value that it returns.
func (c *Cache[K, V]) Use(key K, now time.Time) (value V, fresh bool) {
	s, hash := c.shard(key)
	s.mu.Lock()
	if known := s.get(hash, key); known != nil {
		value, fresh = known.value.value, c.freshAt(known.value.at, now)
		switch {
		case !fresh || known.credit == credit:
		case known.credit > 0:
			known.credit = credit
		case len(s.renewals) < s.most:
			known.credit, s.renewals = credit, append(s.renewals, renewal[K]{key, known.value.at})
		}
	}
	s.mu.Unlock()
	return value, fresh
}

// Renew calls fetch with recently used keys that are about to expire, whenever
// their number reaches least, until the context ends. fetch should offer the
// values that it can get cheaply.
func (c *Cache[K, V]) Renew(ctx context.Context, least int, fetch func([]K)) {
	tick := time.NewTicker(max(c.fresh/20, minRenewalPause))
	defer tick.Stop()
	var due []K
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if due = c.due(due[:0]); len(due) < least {
			continue
		}
		for keys := range slices.Chunk(due, renewalBatch) {
			if ctx.Err() == nil {
				fetch(keys)
			}
		}
	}
}

// due appends the keys that are to be renewed now.
func (c *Cache[K, V]) due(keys []K) []K {
	now := time.Since(c.origin)
	before := now - c.fresh*85/100
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		kept := s.renewals[:0]
		for _, r := range s.renewals {
			if r.at <= before {
				_, hash := c.shard(r.key)
				known := s.get(hash, r.key)
				if known == nil || known.credit == 0 {
					continue
				}
				if r.at = known.value.at; r.at <= before { // else it was written, or its renewal came later than planned
					r.at, keys = now, append(keys, r.key)
					if known.credit--; known.credit == 0 {
						continue
					}
				}
			}
			kept = append(kept, r)
		}
		s.renewals = kept
		s.mu.Unlock()
	}
	return keys
}
