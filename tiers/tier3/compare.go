package tier3

import (
	"context"
	"errors"

	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/store"
)

var _ reconcile.Cache = (*Service)(nil)

// Compare implements [reconcile.Cache]. It compares nothing while the cache is
// down, and skips databases that are down.
//
// A cache entry can be wrong even if its version is current, because repairing a count does not change its version, which
// is a log offset. Normally the repair writes a dirty row, which causes the entry to be evicted. Compare finds wrong
// entries that this eviction has missed.
func (s *Service) Compare(ctx context.Context, keys []store.Key, dryRun bool) (reconcile.Cached, error) {
	if !s.CacheBreaker.Up() {
		return reconcile.Cached{Skipped: len(keys)}, nil
	}
	byCluster := make([][]store.Key, len(s.Databases))
	for _, k := range keys {
		c := s.databaseOf(k.Item)
		byCluster[c] = append(byCluster[c], k)
	}
	var sum reconcile.Cached
	var errs []error
	for c, of := range byCluster {
		if len(of) == 0 {
			continue
		}
		compared := reconcile.SharedCache{
			Cache: s.cache, Forget: func(k store.CacheKey) { s.counts.Drop(store.KeyOf(k)) },
			Truth: func(ctx context.Context, keys []store.CacheKey, out []store.CacheValue) error {
				return s.truth(ctx, c, keys, out)
			},
		}
		part, err := compared.Compare(ctx, of, dryRun)
		sum.Present += part.Present
		sum.Behind += part.Behind
		sum.Skipped += part.Skipped
		sum.Wrong, errs = append(sum.Wrong, part.Wrong...), append(errs, err)
	}
	return sum, errors.Join(append(errs, s.changes.AnnounceCompared(ctx, keys, dryRun))...)
}

// truth reads the authoritative counts for cache entries.
func (s *Service) truth(ctx context.Context, database int, of []store.CacheKey, out []store.CacheValue) error {
	keys, parts, rows := make([]store.Key, len(of)), make([]int, len(of)), make([]store.CountRow, len(of))
	for i, k := range of {
		keys[i], parts[i] = store.KeyOf(k), s.group(k.Item)
	}
	if err := s.countsAt(ctx, database, keys, parts, rows); err != nil {
		return err
	}
	for i := range rows {
		out[i] = baseOf(valueOf(rows[i]), s.Stripes)
	}
	return nil
}
