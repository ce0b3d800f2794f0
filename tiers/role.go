package tiers

import (
	"context"
	"sync/atomic"
	"time"

	"likectl/pkg/base/clock"
	"likectl/pkg/likes"
	"likectl/pkg/serving/spool"
	"likectl/pkg/store"
	"likectl/pkg/store/redis"
	"likectl/pkg/store/sharding/multidb"
	"likectl/tiers/internal/reactioncache"
	"likectl/tiers/tier2"
	"likectl/tiers/tier3"
)

// Role says whether another tier uses the same data, as happens during a migration.
type Role int32

// The roles.
const (
	// Alone means that no other tier accepts writes.
	Alone Role = iota
	// Mixed means that other instances may run another tier, whose writes bypass this tier's cache. This tier still
	// updates existing cache entries, but it does not read them or add new ones.
	Mixed
	// Standby means that another tier serves all requests. Only that tier replays the spool and processes the dirty rows.
	// This tier treats its cache as in the Mixed role.
	Standby
)

type role struct {
	atomic.Int32
	// switched is set by each change of the role, until the log of changed counts is next read.
	switched atomic.Bool
	// checked is [Tier.CheckSpooled]. It is used only while this tier replays the spool.
	checked func(spool.ApplyFunc) spool.ApplyFunc
}

func (r *role) is(o Role) bool { return Role(r.Load()) == o }

// SetRole changes the role that the tier was opened with.
func (t *Tier) SetRole(r Role) {
	if Role(t.role.Swap(int32(r))) != r {
		t.role.switched.Store(true)
	}
}

// roleCache wraps the cache of counts. Unless the role is Alone, every read is a miss. Requests for cache leases are then
// ignored too, which prevents new entries.
type roleCache struct {
	*redis.Store
	role *role
}

func (c roleCache) Get(ctx context.Context, keys []store.CacheKey, out []store.CacheEntry) {
	if c.role.is(Alone) {
		c.Store.Get(ctx, keys, out)
		return
	}
	clear(out[:len(keys)])
}

func (c roleCache) TakeLeases(ctx context.Context, id store.LeaseID, keys []store.CacheKey, out []error) {
	if c.role.is(Alone) {
		c.Store.TakeLeases(ctx, id, keys, out)
		return
	}
	clear(out[:len(keys)])
}

// Changes reports gaps unless the role has been Alone since the last call, because another tier announces nothing here.
func (c roleCache) Changes(ctx context.Context, cursor string) (keys []store.Key, next string, complete bool, err error) {
	keys, next, complete, err = c.Store.Changes(ctx, cursor)
	if c.role.switched.Swap(false) || !c.role.is(Alone) {
		return nil, "", false, nil
	}
	return keys, next, complete, err
}

// roleSets wraps the user set cache. It is neither read nor filled unless the role is Alone.
type roleSets struct {
	reactioncache.Editor
	role *role
}

func (c roleSets) GetSets(ctx context.Context, users []likes.UserID, out []store.CachedSet) {
	if c.role.is(Alone) {
		c.Editor.GetSets(ctx, users, out)
		return
	}
	for i := range users {
		out[i].Err = likes.ErrUnavailable
	}
}

// roleSpool wraps the spool, so that a tier in the Standby role does not replay it.
type roleSpool struct {
	spool.Queue
	role *role
}

func (s roleSpool) Drain(ctx context.Context, limit int, apply spool.ApplyFunc) (int, error) {
	if s.role.is(Standby) {
		return 0, nil
	}
	return s.Queue.Drain(ctx, limit, s.role.checked(apply))
}

// dirty reads the dirty rows. In the Standby role it returns none, because this tier would delete the rows without
// updating the serving tier's cache.
func (r *role) dirty(ctx context.Context, db store.DirtyLog, age time.Duration, limit int) ([]store.Dirty, error) {
	if r.is(Standby) {
		return nil, nil
	}
	return db.Dirty(ctx, age, limit)
}

// roleStore wraps tier 2's database to respect the migration role.
type roleStore struct {
	multidb.DB
	role *role
}

func (s roleStore) Dirty(ctx context.Context, age time.Duration, limit int) ([]store.Dirty, error) {
	return s.role.dirty(ctx, s.DB, age, limit)
}

// roleDatabase wraps a log tier's database to respect the migration role.
type roleDatabase struct {
	tier3.Store
	role *role
}

func (d roleDatabase) Dirty(ctx context.Context, age time.Duration, limit int) ([]store.Dirty, error) {
	return d.role.dirty(ctx, d.Store, age, limit)
}

// maxOutwait is the longest wait for an operation's timestamp to pass. A timestamp that is further in the future comes
// from an import, and needs no wait. A tier with a log finds that timestamp in the edge's row, and gives the next
// operation a higher one.
const maxOutwait = 2 * time.Second

// outwaiting wraps tier 2 for migrations to or from a tier with a log. Such a tier orders operations by timestamp alone.
// During a migration, the wrapper delays each response until the operation's timestamp is in the past. The client's next
// operation then gets a higher timestamp from either tier.
type outwaiting struct {
	*tier2.Service
	clock *clock.Clock
	role  *role
}

func (s outwaiting) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	out := s.Service.Apply(ctx, ms)
	if s.role.is(Alone) {
		return out
	}
	newest, far := likes.Clock(0), likes.ClockAt(s.clock.Time().Add(maxOutwait), 0)
	for i := range out {
		if c := out[i].Version.Clock; out[i].Err == nil && ms[i].Fixed == 0 && c < far {
			newest = max(newest, c)
		}
	}
	if newest == 0 {
		return out
	}
	if err := s.clock.Outwait(ctx, newest); err != nil {
		for i := range out {
			if out[i].Err == nil {
				out[i] = likes.Result{Err: likes.Errorf(likes.ErrUncertain, "the operation was applied, but its order was not certain in time; repeating it is safe: %w", err)}
			}
		}
	}
	return out
}
