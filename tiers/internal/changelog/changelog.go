// Package changelog is the tiers' client for the shared cache's log of changed counts; see [near.ChangeLog].
//
// Earlier releases neither announce counts nor update an item's shared key. Whenever one of them deletes a dirty row or
// applies the log, the database sets its set generation to the time. That invalidates the counts that instances keep,
// and makes them use the earlier releases' keys. A rolling upgrade therefore needs no stop and no flush.
package changelog

import (
	"context"
	"time"

	"likectl/pkg/ladder"
	"likectl/pkg/likes"
	"likectl/pkg/near"
	"likectl/pkg/store"
)

// Cache is a shared cache that has a log.
type Cache interface {
	near.ChangeLog
	ChooseLayout(sinceEarlierRelease time.Duration)
}

// Log is the client. A nil Log announces nothing.
type Log struct {
	Cache
	guard  ladder.Guard
	newest int64 // the highest set generation
}

// Of returns the log of a shared cache, or nil if it has none.
func Of(shared store.Cells, guard ladder.Guard) *Log {
	cache, ok := shared.(Cache)
	if !ok {
		return nil
	}
	cache.ChooseLayout(0) // safe beside any release
	return &Log{Cache: cache, guard: ladder.OrTrusted(guard)}
}

// FollowGeneration chooses the cache's keys by a database's set generation. Only one goroutine may call it.
func (l *Log) FollowGeneration(generation int64, now time.Time) {
	if l != nil {
		l.newest = max(l.newest, generation)
		l.ChooseLayout(now.Sub(time.UnixMicro(l.newest)))
	}
}

// Announce implements [near.ChangeLog]. The log is on one node, so its failures do not count for the circuit breaker.
func (l *Log) Announce(ctx context.Context, keys []store.Key) error {
	switch {
	case l == nil || len(keys) == 0:
		return nil
	case !l.guard.Up():
		return likes.Errorf(likes.ErrUnavailable, "the cache is down")
	}
	return l.Cache.Announce(ctx, keys)
}

// AnnounceCompared makes all instances read counts again. A comparison sees only the shared cache, and not their memory.
func (l *Log) AnnounceCompared(ctx context.Context, keys []store.Key, dryRun bool) error {
	if dryRun {
		return nil
	}
	return l.Announce(ctx, keys)
}

// AppendCounts appends the keys of those cache entries that are counts.
func AppendCounts(to []store.Key, entries []store.CellKey) []store.Key {
	for _, k := range entries {
		if k.User == 0 {
			to = append(to, store.KeyOf(k))
		}
	}
	return to
}
