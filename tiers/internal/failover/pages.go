package failover

import (
	"context"
	"errors"
	"slices"
	"time"

	"likectl/pkg/ladder"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Pages answers from the replica what a tier without caches cannot read from its primary.
type Pages struct {
	Primary likes.PageReader
	Breaker ladder.Guard
	Replica *Replica
	// Patience is how long the primary is awaited while the replica is usable.
	Patience time.Duration
}

func (p Pages) askPrimary(ctx context.Context, read func(context.Context) error) error {
	return p.Breaker.Do(ctx, func(ctx context.Context) error {
		if !p.Replica.Usable() {
			return read(ctx)
		}
		ctx, cancel := context.WithTimeout(ctx, p.Patience)
		defer cancel()
		return read(ctx)
	})
}

// written reports whether a version token names the item. The replica may lack that write.
func written(seen []likes.Version, item likes.Item) bool {
	return slices.ContainsFunc(seen, func(v likes.Version) bool { return v.Edge.Item == item })
}

// PageCounts implements [likes.PageReader].
func (p Pages) PageCounts(ctx context.Context, counters []likes.Counter, items []likes.Item, seen []likes.Version, out []likes.Count) {
	if !likes.ValidCountsPage(counters, items, out) || len(out) == 0 {
		return
	}
	down := p.askPrimary(ctx, func(ctx context.Context) error {
		p.Primary.PageCounts(ctx, counters, items, seen, out)
		return out[0].Err // one statement reads them all
	})
	if !errors.Is(down, likes.ErrUnavailable) {
		return
	}
	keys := make([]store.Key, len(out))
	for i := range keys {
		keys[i] = store.Key{Counter: counters[i/len(items)], Item: items[i%len(items)]}
	}
	asOf := time.UnixMicro(p.Replica.AsOf()).UTC()
	rows := make([]store.CountRow, len(keys))
	err := store.ReadCounts(ctx, p.Replica, keys, rows)
	for i, row := range rows {
		if err != nil || written(seen, keys[i].Item) {
			out[i] = likes.Count{Err: down}
		} else {
			out[i] = likes.Count{N: row.N, Version: row.Version, AsOf: asOf, Source: likes.FromStale}
		}
	}
}

// PageHas implements [likes.PageReader].
func (p Pages) PageHas(ctx context.Context, counters []likes.Counter, user likes.UserID, items []likes.Item, seen []likes.Version, out []likes.Membership) {
	if !likes.ValidHasPage(counters, user, items, out) || len(out) == 0 {
		return
	}
	down := p.askPrimary(ctx, func(ctx context.Context) error {
		p.Primary.PageHas(ctx, counters, user, items, seen, out)
		return out[0].Err
	})
	if !errors.Is(down, likes.ErrUnavailable) {
		return
	}
	edges := store.PageEdges(counters, user, items)
	rows := make([]likes.Register, len(edges))
	err := store.ReadRegisters(ctx, p.Replica, edges, rows)
	for i, row := range rows {
		switch {
		case err != nil || written(seen, edges[i].Item):
			out[i] = likes.Membership{Err: down}
		case row.Liked:
			out[i] = likes.Membership{Liked: true, LikedAt: row.LikedAt, Clock: row.Clock, Stale: true}
		default:
			out[i] = likes.Membership{Clock: row.Clock, Stale: true}
		}
	}
}
