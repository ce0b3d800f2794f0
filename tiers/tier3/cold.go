package tier3

import (
	"slices"
	"time"

	"likectl/pkg/serving/localcache"
	"likectl/pkg/serving/preload"
	"likectl/pkg/store"
)

var _ preload.Counts = (*Service)(nil)

// LocalCache implements [preload.Counts]. While the caches are strained it names no generation, so that outdated counts take
// their turns instead of being preloaded.
func (s *Service) LocalCache() (*localcache.Counts, int64) {
	if s.strained() {
		return s.counts, 0
	}
	return s.counts, s.generation()
}

// ExpectCounts implements [preload.Counts]. It leaves the counts of slots that may have moved to [readAt].
func (s *Service) ExpectCounts(q *store.PreloadQuery) (keep func()) {
	q.Topic, q.Striped = s.Topic, s.Stripes > 0
	q.Counted = slices.DeleteFunc(q.Counted, func(c *store.PreloadItem) bool {
		c.Database, c.Partition = s.databaseOf(c.Item), s.group(c.Item)
		return s.slots.Sure(c.Database) != nil
	})
	began, before := time.Now(), make([]freshness, len(q.Counted))
	for i, c := range q.Counted {
		before[i] = s.databaseFreshness(c.Database, c.Partition)
	}
	return func() {
		for i, c := range q.Counted {
			if c.Values == nil {
				continue // its database is down
			}
			epoch := c.Values[0].Epoch
			if s.slots.Behind(c.Database, epoch) || s.databaseOf(c.Item) != c.Database {
				continue
			}
			s.newEpoch(c.Database, epoch)
			for n, v := range c.Values {
				s.counts.Load(store.Key{Counter: q.Counters[n], Item: c.Item}, count{CacheValue: v, AsOf: s.asOf(before[i], c.Partition, v)}, began)
			}
		}
	}
}
