package sharedcache_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/serving/sharedcache"
	"likectl/pkg/store"
	"likectl/pkg/store/redis"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/configtest"
)

func TestMain(m *testing.M) { containers.Main(m) }

// parted is a Redis with one node that applies requests but never responds.
type parted struct {
	store.SharedCache
	silent func(store.CacheKey) bool
	calls  int
}

var errSilent = likes.Errorf(likes.ErrUnavailable, "no answer")

func (p *parted) answer(keys []store.CacheKey, out []error) {
	p.calls++
	for i, k := range keys {
		if p.silent != nil && p.silent(k) {
			out[i] = errSilent
		}
	}
}

func (p *parted) Get(ctx context.Context, keys []store.CacheKey, out []store.CacheEntry) {
	p.SharedCache.Get(ctx, keys, out)
	errs := make([]error, len(keys))
	p.answer(keys, errs)
	for i, err := range errs {
		if err != nil {
			out[i] = store.CacheEntry{Err: err}
		}
	}
}

func (p *parted) TakeLeases(ctx context.Context, id store.LeaseID, keys []store.CacheKey, out []error) {
	p.SharedCache.TakeLeases(ctx, id, keys, out)
	p.answer(keys, out)
}

func (p *parted) Put(ctx context.Context, id store.LeaseID, keys []store.CacheKey, values []store.CacheValue, out []error) {
	p.SharedCache.Put(ctx, id, keys, values, out)
	p.answer(keys, out)
}

func (p *parted) Drop(ctx context.Context, keys []store.CacheKey, out []error) {
	p.SharedCache.Drop(ctx, keys, out)
	p.answer(keys, out)
}

// watcher is a circuit breaker that the test controls. It records each step's result.
type watcher struct {
	down  bool
	ended []error
}

func (w *watcher) Up() bool { return !w.down }

func (w *watcher) Do(ctx context.Context, step func(context.Context) error) error {
	if w.down {
		return likes.Errorf(likes.ErrUnavailable, "the cache is away")
	}
	err := step(ctx)
	w.ended = append(w.ended, err)
	return err
}

var _ breaker.Breaker = (*watcher)(nil)

// round records one hook call.
type round struct {
	kind      string
	n, failed int
}

// rig is a cache over a Redis.
type rig struct {
	*sharedcache.Cache
	redis parted
	guard watcher
	told  []round
}

// rigs counts them: each has a prefix of its own.
var rigs atomic.Int64

func newRig(t *testing.T) *rig {
	t.Helper()
	c := configtest.Redis(containers.SharedRedis(t).Addr())
	c.Prefix, c.Timeout = fmt.Sprintf("cells%d:", rigs.Add(1)), 10*time.Second
	db, err := redis.Open(t.Context(), c)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	r := &rig{redis: parted{SharedCache: db}}
	r.Cache = sharedcache.New(&r.redis, &r.guard, func(kind string, n, failed int, took time.Duration) {
		require.GreaterOrEqual(t, took, time.Duration(0))
		r.told = append(r.told, round{kind, n, failed})
	})
	return r
}

func key(id int) store.CacheKey {
	return store.CacheKey{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(id)}}
}

func value(version int64) store.CacheValue {
	return store.CacheValue{Epoch: 1, Version: version, N: 10 * version}
}

func batch(version int64, ids ...int) *sharedcache.Batch {
	b := new(sharedcache.Batch)
	for _, id := range ids {
		b.Add(key(id), value(version))
	}
	return b
}

// holds returns the versions that cells hold, 0 of an empty one.
func (r *rig) holds(t *testing.T, ids ...int) (versions []int64) {
	t.Helper()
	for _, id := range ids {
		var out [1]store.CacheEntry
		r.redis.SharedCache.Get(t.Context(), []store.CacheKey{key(id)}, out[:])
		require.NoError(t, out[0].Err)
		versions = append(versions, out[0].Version)
	}
	return versions
}

func TestMarkAndPut_FillEmptyCellsAndOffersDoNot(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	require.True(t, r.Offer(t.Context(), batch(1, 1, 2)))
	require.Equal(t, []int64{0, 0}, r.holds(t, 1, 2))
	b := batch(2, 1, 2)
	m := r.TakeLeases(t.Context(), b)
	require.True(t, m.Placed())
	require.True(t, r.Put(t.Context(), m, b))
	require.Equal(t, []int64{2, 2}, r.holds(t, 1, 2))
	require.True(t, r.Offer(t.Context(), batch(3, 1)), "a cell that is not empty takes what is newer")
	require.True(t, r.Offer(t.Context(), batch(1, 2)), "and nothing older")
	require.Equal(t, []int64{3, 2}, r.holds(t, 1, 2))
	got := r.Get(t.Context(), []store.CacheKey{key(2), key(7), key(1)})
	require.Equal(t, []store.CacheEntry{{CacheValue: value(2), Present: true}, {}, {CacheValue: value(3), Present: true}}, got)
	require.Zero(t, r.Drop(t.Context(), batch(0, 1)))
	require.Equal(t, []int64{0, 2}, r.holds(t, 1, 2))
	require.Equal(t, []round{{sharedcache.Puts, 2, 0}, {sharedcache.Leases, 2, 0}, {sharedcache.Puts, 2, 0}, {sharedcache.Puts, 1, 0}, {sharedcache.Puts, 1, 0}}, r.told)

	// Another instance's mark is not this one's.
	other := sharedcache.New(r.redis.SharedCache, nil, nil)
	require.True(t, other.TakeLeases(t.Context(), batch(0, 9)).Placed())
	require.True(t, r.Put(t.Context(), m, batch(4, 9)))
	require.Equal(t, []int64{0}, r.holds(t, 9))
}

// A mark that could have been late is ignored, even if it arrived in time.
func TestPut_UsesNoMarkThatIsNotSure(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.redis.silent = func(k store.CacheKey) bool { return k.Item.ID == 2 }
	b := batch(1, 1, 2, 3)
	m := r.TakeLeases(t.Context(), b)
	r.redis.silent = nil
	slices.Reverse(b.Keys) // in a different order from the leases, with one extra key
	b.Add(key(4), value(1))
	require.True(t, r.Put(t.Context(), m, b))
	require.Equal(t, []int64{1, 0, 1, 0}, r.holds(t, 1, 2, 3, 4))
	require.Equal(t, []round{{sharedcache.Leases, 3, 1}, {sharedcache.Puts, 3, 0}, {sharedcache.Puts, 1, 0}}, r.told)
}

func TestAPartThatIsSilentIsNotTheWholeCache(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	b := batch(1, 1, 2)
	require.True(t, r.Put(t.Context(), r.TakeLeases(t.Context(), b), b))
	r.redis.silent = func(k store.CacheKey) bool { return k.Item.ID == 2 }
	r.guard.ended = nil
	got := r.Get(t.Context(), b.Keys)
	require.NoError(t, got[0].Err)
	require.ErrorIs(t, got[1].Err, errSilent)
	b = batch(2, 1, 2)
	require.False(t, r.Offer(t.Context(), b))
	require.NoError(t, b.Errs[0])
	require.ErrorIs(t, b.Errs[1], errSilent)
	require.Equal(t, 1, r.Drop(t.Context(), batch(0, 1, 2)))
	require.Equal(t, []error{nil, nil, nil}, r.guard.ended, "half of it answers")

	r.redis.silent = func(store.CacheKey) bool { return true }
	r.guard.ended = nil
	for _, c := range r.Get(t.Context(), b.Keys) {
		require.ErrorIs(t, c.Err, errSilent)
	}
	require.False(t, r.Offer(t.Context(), b))
	require.Equal(t, 2, r.Drop(t.Context(), batch(0, 1, 2)))
	require.Len(t, r.guard.ended, 3)
	for _, err := range r.guard.ended {
		require.ErrorIs(t, err, likes.ErrUnavailable, "nothing of it answers")
	}
}

func TestACacheThatIsAwayIsNotAsked(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.guard.down = true
	require.False(t, r.Up())
	b := batch(1, 1, 2)
	m := r.TakeLeases(t.Context(), b)
	require.False(t, m.Placed())
	require.False(t, r.Put(t.Context(), m, b))
	require.Len(t, b.Errs, 2)
	for _, err := range b.Errs {
		require.ErrorIs(t, err, likes.ErrUnavailable)
	}
	for _, c := range r.Get(t.Context(), b.Keys) {
		require.ErrorIs(t, c.Err, likes.ErrUnavailable)
	}
	require.Equal(t, 2, r.Drop(t.Context(), b))
	require.Zero(t, r.redis.calls)
	require.Empty(t, r.told)
	r.guard.down = false
	require.True(t, r.Put(t.Context(), m, batch(1)), "nothing is older than nothing")
	require.Empty(t, r.Get(t.Context(), nil))
	require.False(t, r.TakeLeases(t.Context(), batch(1)).Placed())
}
