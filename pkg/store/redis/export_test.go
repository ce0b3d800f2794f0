package redis

import (
	"context"
	"time"

	"likectl/pkg/store"
)

// Times that tests wait for or compare with.
const (
	YoungFor = youngFor
	YoungTTL = youngTTL
	MarkTTL  = entryLeaseTTL
)

// Settle makes every history that is known now an old one, as if time had passed.
func (s *Store) Settle() {
	if h := s.servers.Load(); h != nil {
		s.servers.Store(&history{label: h.label, since: h.since.Add(-unsettledFor)})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.nodes {
		if h := n.seen.Load(); h != nil {
			n.seen.Store(&history{label: h.label, since: h.since.Add(-unsettledFor)})
		}
	}
}

// OwnerCheck returns one check of [Store.WatchOwner].
func (s *Store) OwnerCheck(ctx context.Context, t Tenant) func() {
	w := s.newOwnerWatch(func() Tenant { return t })
	return func() { _ = w.check(ctx) }
}

// Mislabel makes the store believe in another history than its nodes are in.
func (s *Store) Mislabel(label string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.nodes {
		n.seen.Store(&history{label: label, since: time.Now().Add(-youngFor)})
	}
}

// Key is the name of a cell in Redis.
func (s *Store) Key(k store.CacheKey) string {
	return string(entryNames(s.cfg.Prefix, []store.CacheKey{k})(nil, 0))
}

// TTL returns a value's time to live.
func TTL(baseTTL time.Duration, young bool) time.Duration { return ttl(baseTTL, young) }

// AppendValue and ParseValue are the text of values.
func AppendValue(label string, v store.CacheValue) string { return string(appendValue(nil, label, v)) }

// ParseValue reads it.
func ParseValue(text string) (string, store.CacheValue, bool) { return parseValue(text) }

// HeartbeatsKey is the Redis key of the heartbeats.
func (s *Store) HeartbeatsKey() string { return s.heartbeatsKey() }

// AssumeStandalone treats a cluster as if a proxy hid it.
func (s *Store) AssumeStandalone() { s.standalone.Store(true) }

// CountAnnounced records that so many counts were announced at a time, and reports whether readers can follow that.
func (s *Store) CountAnnounced(at time.Time, counts int) bool {
	return s.announced.add(at, counts*changeLen) <= maxLogRate
}
