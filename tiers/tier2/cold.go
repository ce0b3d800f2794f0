package tier2

import (
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/serving/preload"
	"likectl/pkg/store"
)

var _ preload.Counts = (*Service)(nil)

// generation is the generation of the counts in memory. They follow the same rules as the users' sets.
func (s *Service) generation() int64 { return int64(s.setGeneration(likes.Epoch(s.epoch.Load()))) }

// LocalCache implements [preload.Counts]. While the caches are strained it names no generation, so that outdated counts take
// their turns instead of being preloaded.
func (s *Service) LocalCache() (*localcache.Counts, int64) {
	if s.strained() {
		return s.counts, 0
	}
	return s.counts, s.generation()
}

// ExpectCounts implements [preload.Counts].
func (s *Service) ExpectCounts(q *store.PreloadQuery) (keep func()) {
	began := time.Now()
	asOf := s.clock.Time().UnixMicro()
	return func() {
		for _, c := range q.Counted {
			for n, v := range c.Values {
				s.newEpoch(v.Epoch)
				s.counts.Load(store.Key{Counter: q.Counters[n], Item: c.Item}, count{CacheValue: v, AsOf: asOf}, began)
			}
		}
	}
}
