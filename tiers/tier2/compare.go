package tier2

import (
	"cmp"
	"context"

	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/store"
)

var _ reconcile.Cache = (*Service)(nil)

// Compare implements [reconcile.Cache]. It compares nothing while the cache is
// down.
func (s *Service) Compare(ctx context.Context, keys []store.Key, dryRun bool) (reconcile.Cached, error) {
	if !s.cache.Up() {
		return reconcile.Cached{Skipped: len(keys)}, nil
	}
	found, err := reconcile.SharedCache{Cache: s.cache, Truth: s.state, Forget: func(k store.CacheKey) { s.counts.Drop(store.KeyOf(k)) }}.Compare(ctx, keys, dryRun)
	return found, cmp.Or(err, s.changes.AnnounceCompared(ctx, keys, dryRun))
}
