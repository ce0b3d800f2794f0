package failover

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/base/breaker"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Pages answers one request's reads from the replica, if a tier without caches cannot read its primary in time.
type Pages struct {
	Primary likes.PageReader
	Breaker breaker.Breaker
	Replica *Replica
	// Patience is the time after which the replica is asked too.
	Patience time.Duration

	// abandoned means that the primary has not answered an earlier read, and may still be busy with it.
	abandoned bool
}

var errWritten = likes.Errorf(likes.ErrUnavailable, "the database is down or slow, and its replica may lack the write of the version token")

func written(seen []likes.Version, item likes.Item) bool {
	return slices.ContainsFunc(seen, func(v likes.Version) bool { return v.Edge.Item == item })
}

// read returns n results from the source that answers first.
func read[T any](ctx context.Context, p *Pages, n int, primary func(context.Context, []T) error, replica func(context.Context) ([]T, error)) ([]T, error) {
	if p.abandoned {
		return replica(ctx)
	}
	results, err := retry.Hedge(ctx, p.Patience, func(ctx context.Context) ([]T, error) {
		results := make([]T, n)
		err := p.Breaker.Do(ctx, func(ctx context.Context) error { return primary(ctx, results) })
		return results, err
	}, func(ctx context.Context) ([]T, error) {
		results, err := replica(ctx)
		p.abandoned = err == nil
		return results, err
	})
	if err != nil {
		p.abandoned = true
	}
	return results, err
}

// PageCounts implements [likes.PageReader].
func (p *Pages) PageCounts(ctx context.Context, counters []likes.Counter, items []likes.Item, seen []likes.Version, out []likes.Count) {
	if !likes.ValidCountsPage(counters, items, out) || len(out) == 0 {
		return
	}
	counters = slices.Clone(counters) // the primary's read can outlast this call
	items = slices.Clone(items)
	counts, err := read(ctx, p, len(out), func(ctx context.Context, counts []likes.Count) error {
		p.Primary.PageCounts(ctx, counters, items, nil, counts)
		return counts[0].Err // one statement reads them all
	}, func(ctx context.Context) ([]likes.Count, error) {
		return p.replicaCounts(ctx, counters, items, seen)
	})
	if err != nil {
		counts = slices.Repeat([]likes.Count{{Err: err}}, len(out))
	}
	copy(out, counts)
}

func (p *Pages) replicaCounts(ctx context.Context, counters []likes.Counter, items []likes.Item, seen []likes.Version) ([]likes.Count, error) {
	keys := make([]store.Key, len(counters)*len(items))
	for i := range keys {
		keys[i] = store.Key{Counter: counters[i/len(items)], Item: items[i%len(items)]}
	}
	asOf := time.UnixMicro(p.Replica.AsOf()).UTC()
	rows := make([]store.CountRow, len(keys))
	if err := store.ReadCounts(ctx, p.Replica, keys, rows); err != nil {
		return nil, err
	}
	counts := make([]likes.Count, len(rows))
	for i, row := range rows {
		if written(seen, keys[i].Item) {
			counts[i].Err = errWritten
		} else {
			counts[i] = likes.Count{N: row.N, Version: row.Version, AsOf: asOf, Source: likes.FromStale}
		}
	}
	return counts, nil
}

// PageHas implements [likes.PageReader].
func (p *Pages) PageHas(ctx context.Context, counters []likes.Counter, user likes.UserID, items []likes.Item, seen []likes.Version, out []likes.Membership) {
	if !likes.ValidHasPage(counters, user, items, out) || len(out) == 0 {
		return
	}
	counters = slices.Clone(counters) // the primary's read can outlast this call
	items = slices.Clone(items)
	members, err := read(ctx, p, len(out), func(ctx context.Context, members []likes.Membership) error {
		p.Primary.PageHas(ctx, counters, user, items, nil, members)
		return members[0].Err
	}, func(ctx context.Context) ([]likes.Membership, error) {
		return p.replicaEdges(ctx, store.PageEdges(counters, user, items), seen)
	})
	if err != nil {
		members = slices.Repeat([]likes.Membership{{Err: err}}, len(out))
	}
	copy(out, members)
}

func (p *Pages) replicaEdges(ctx context.Context, edges []likes.Edge, seen []likes.Version) ([]likes.Membership, error) {
	rows := make([]likes.Register, len(edges))
	if err := store.ReadRegisters(ctx, p.Replica, edges, rows); err != nil {
		return nil, err
	}
	members := make([]likes.Membership, len(rows))
	for i, row := range rows {
		switch {
		case written(seen, edges[i].Item):
			members[i].Err = errWritten
		case row.Liked:
			members[i] = likes.Membership{Liked: true, LikedAt: row.LikedAt, Clock: row.Clock, Stale: true}
		default:
			members[i] = likes.Membership{Clock: row.Clock, Stale: true}
		}
	}
	return members, nil
}
