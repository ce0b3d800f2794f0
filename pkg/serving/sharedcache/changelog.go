package sharedcache

import (
	"context"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/serving/localcache"
	"likectl/pkg/store"
)

// This file is the tiers' client for the shared cache's log of changed counts; see [localcache.ChangeLog].

// ChangeLog is the client. A nil ChangeLog announces nothing.
type ChangeLog struct {
	localcache.ChangeLog
	breaker breaker.Breaker
}

// ChangeLogOf returns the log of a shared cache, or nil if it has none.
func ChangeLogOf(shared store.SharedCache, circuit breaker.Breaker) *ChangeLog {
	cache, ok := shared.(localcache.ChangeLog)
	if !ok {
		return nil
	}
	return &ChangeLog{ChangeLog: cache, breaker: breaker.OrTrusted(circuit)}
}

// Announce implements [localcache.ChangeLog]. The log is on one node, so its failures do not count for the circuit breaker.
func (l *ChangeLog) Announce(ctx context.Context, keys []store.Key) error {
	switch {
	case l == nil || len(keys) == 0:
		return nil
	case !l.breaker.Up():
		return likes.Errorf(likes.ErrUnavailable, "the cache is down")
	}
	return l.ChangeLog.Announce(ctx, keys)
}

// AnnounceCompared makes all instances read counts again. A comparison sees only the shared cache, and not their memory.
func (l *ChangeLog) AnnounceCompared(ctx context.Context, keys []store.Key, dryRun bool) error {
	if dryRun {
		return nil
	}
	return l.Announce(ctx, keys)
}

// AppendCounts appends the keys of those cache entries that are counts.
func AppendCounts(to []store.Key, entries []store.CacheKey) []store.Key {
	for _, k := range entries {
		if k.User == 0 {
			to = append(to, store.KeyOf(k))
		}
	}
	return to
}
