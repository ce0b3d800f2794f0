package derived

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sqlstore/tables"
)

// Redis may refuse SCAN, so a user's keys are derived from the user's edges. The transaction that deletes or skips an
// edge lists it in a dirty row, which stays until the edge's keys are gone.

// Cache deletes all keys of edges, of their users, and of counts.
type Cache interface {
	Evict(ctx context.Context, prefixes []string, keys []store.CacheKey) error
	// SweepUser searches all keys for a user's edges, and deletes them.
	SweepUser(ctx context.Context, prefixes []string, user likes.UserID) error
}

// OutOfReach is a [Cache] that only other processes can reach. They act on dirty rows.
type OutOfReach struct{}

// Evict implements [Cache].
func (OutOfReach) Evict(context.Context, []string, []store.CacheKey) error {
	return likes.Errorf(likes.ErrNotYet, "a running server has yet to delete them in Redis")
}

// SweepUser implements [Cache]. A dirty row cannot ask for a search.
func (OutOfReach) SweepUser(context.Context, []string, likes.UserID) error { return nil }

// anyEdge returns an edge whose eviction also evicts the set of a user who has no edges.
func anyEdge(user likes.UserID) []likes.Edge {
	return []likes.Edge{{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}, User: user}}
}

// evictEarly deletes the keys that neither the dirty rows nor the signer of the receipt will cover.
func (r *Region) evictEarly(ctx context.Context, user likes.UserID) error {
	evict := func(edges []likes.Edge) error { return r.Cache.Evict(ctx, r.Prefixes, edges) }
	if r.Cache == (OutOfReach{}) || r.HasPeers && r.Cache != nil && evict(anyEdge(user)) != nil {
		if err := r.Databases[0].MarkDirty(ctx, anyEdge(user)); err != nil {
			return err
		}
	}
	if len(r.Prefixes) < 2 { // servers apply dirty rows only under their own prefix
		return nil
	}
	if err := evict(anyEdge(user)); err != nil {
		return err
	}
	return r.walkUser(ctx, user, evict)
}

func (r *Region) walkUser(ctx context.Context, user likes.UserID, visit func([]likes.Edge) error) error {
	for _, db := range r.Databases {
		if err := db.WalkUser(ctx, user, visit); err != nil {
			return err
		}
	}
	if r.Registers == nil {
		return nil
	}
	counters, err := tables.CountersIn(ctx, r.Databases[0])
	for _, c := range slices.DeleteFunc(counters, likes.Counter.IsTally) {
		for after, more := (likes.Item{}), true; more && err == nil; {
			var page []store.SlotEdge
			if page, err = r.Registers.ByUser(ctx, c, user, after, tables.Page); err == nil && len(page) > 0 {
				after, err = page[len(page)-1].Item, visit(tables.Map(page, func(e store.SlotEdge) likes.Edge { return e.Edge }))
			}
			more = len(page) == tables.Page
		}
	}
	return err
}

func (r *Region) evictUser(ctx context.Context, user likes.UserID) error {
	evict := func(edges []likes.Edge) error {
		if r.Cache == nil {
			return nil
		}
		return r.Cache.Evict(ctx, r.Prefixes, edges)
	}
	if r.AwaitLog != nil {
		if err := r.AwaitLog(ctx); err != nil {
			return err
		}
	}
	for _, db := range r.Databases {
		if err := db.EraseDirty(ctx, user, evict); err != nil {
			return err
		}
	}
	if r.Cache == (OutOfReach{}) {
		return nil
	}
	return evict(anyEdge(user))
}

// sweepUser deletes the keys that have come back with an older state of Redis, or whose edges the database has lost.
func (r *Region) sweepUser(ctx context.Context, user likes.UserID) error {
	if r.SweepRemote != nil {
		return r.SweepRemote(ctx, user)
	}
	if r.Cache == nil {
		return nil
	}
	return r.Cache.SweepUser(ctx, r.Prefixes, user)
}

// Sweep deletes a user's set and edges in a cache that [Region.Erase] has not reached.
func Sweep(ctx context.Context, c Cache, prefixes []string, user likes.UserID) error {
	if err := c.Evict(ctx, prefixes, anyEdge(user)); err != nil {
		return err
	}
	return c.SweepUser(ctx, prefixes, user)
}

// evictCounts keeps an item from getting its old counts back when its text id is used again.
func (r *Region) evictCounts(ctx context.Context, counts []store.Key) (err error) {
	for part := range slices.Chunk(tables.Map(counts, store.CacheKeyOf), likes.MaxRead) {
		switch {
		case err != nil || r.Cache == nil:
		case r.Cache == (OutOfReach{}):
			err = r.Databases[0].MarkDirty(ctx, part)
		default:
			err = r.Cache.Evict(ctx, r.Prefixes[:1], part)
		}
	}
	return err
}
