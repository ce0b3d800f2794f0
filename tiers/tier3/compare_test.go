package tier3_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	containers "likectl/testcontainers"
)

// TestCompare_EmptiesWhatNoProtocolHasPutThere evicts impossible cache values, and keeps those that may be correct.
func TestCompare_EmptiesWhatNoProtocolHasPutThere(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		const epoch = 3
		b.Mu.Lock()
		b.dbs[0].epoch = epoch
		for p := range partitions {
			b.dbs[0].shares[p].Next = 100
		}
		b.Mu.Unlock()
		var keys []store.Key
		item := func(cached *store.CacheValue) store.Key {
			id := likes.ItemID(len(keys) + 1)
			k := store.Key{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: id}}
			b.Mu.Lock()
			b.dbs[0].counts[k] = 5
			b.Mu.Unlock()
			if cached != nil {
				b.cell(k.Item, *cached)
			}
			keys = append(keys, k)
			return k
		}
		right := item(&store.CacheValue{Epoch: epoch, Version: 100, N: 5})
		item(nil)
		repaired := item(&store.CacheValue{Epoch: epoch, Version: 100, N: 7}) // as new, and another number
		newer := item(&store.CacheValue{Epoch: epoch, Version: 101, N: 5})
		older := item(&store.CacheValue{Epoch: epoch, Version: 99, N: 7}) // on its way, perhaps
		over := item(&store.CacheValue{Epoch: epoch - 1, Version: 200, N: 7})
		coming := item(&store.CacheValue{Epoch: epoch + 1, Version: 50, N: 4})
		for _, dryRun := range []bool{true, false} { // the first leaves all to the second
			sum, err := b.Compare(t.Context(), keys, dryRun)
			require.NoError(t, err)
			require.Equal(t, reconcile.Cached{Present: 6, Behind: 2, Wrong: []reconcile.Wrong{
				{Key: repaired, Cached: 7, Stored: 5, Removed: !dryRun}, {Key: newer, Cached: 5, Stored: 5, Removed: !dryRun},
			}}, sum)
		}
		b.Mu.Lock()
		cached := func(k store.Key) *store.CacheValue {
			x := b.Redis.Entries[store.CacheKey{Counter: k.Counter, Item: k.Item}]
			if x == nil {
				return nil
			}
			return x.Value
		}
		truth := &store.CacheValue{Epoch: epoch, Version: 100, N: 5}
		require.Nil(t, cached(repaired))
		require.Nil(t, cached(newer))
		require.Equal(t, truth, cached(right))
		require.Equal(t, truth, cached(older))
		require.Equal(t, truth, cached(over))
		require.Equal(t, &store.CacheValue{Epoch: epoch + 1, Version: 50, N: 4}, cached(coming))
		b.Mu.Unlock()

		b.databaseAway(time.Minute)
		sum, err := b.Compare(t.Context(), keys, false)
		require.Equal(t, len(keys), sum.Skipped)
		require.ErrorIs(t, err, likes.ErrUnavailable)
	})
}

// TestCompare_AWrongCountOfTheSameVersion, on real servers: the wrong count is not served again.
func TestCompare_AWrongCountOfTheSameVersion(t *testing.T) {
	server, cache, broker := containers.SharedPostgres(t), containers.SharedRedisCluster(t), containers.SharedKafka(t)
	f := onServers(t, server, cache, broker)
	p := f.start(t, 0)
	defer func() { require.NoError(t, p.close(t.Context())) }()
	var keys []store.Key
	for i := range likes.ItemID(8) { // in both databases
		e := likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: i + 1}, User: 1}
		require.NoError(t, p.Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: e}})[0].Err)
		keys = append(keys, store.Key{Counter: e.Counter, Item: e.Item})
	}
	counts := func(want int64) func() bool {
		return func() bool {
			for _, k := range keys {
				if c := p.Counts(t.Context(), k.Counter, []likes.Item{k.Item}, nil)[0]; c.Err != nil || c.N != want || c.Source == likes.FromStale {
					return false
				}
			}
			return true
		}
	}
	require.NoError(t, settled(t.Context(), []*process{p}))
	require.Eventually(t, counts(1), time.Minute, 10*time.Millisecond)

	cells, values, errs := make([]store.CacheKey, len(keys)), make([]store.CacheEntry, len(keys)), make([]error, len(keys))
	for i, k := range keys {
		cells[i] = store.CacheKey{Counter: k.Counter, Item: k.Item}
	}
	p.cells.Get(t.Context(), cells, values)
	wrong, id := make([]store.CacheValue, len(keys)), store.LeaseID{1}
	var rows [1]store.CountRow
	for i, k := range keys { // a version that is the database's, another number
		require.NoError(t, values[i].Err)
		db := p.dbs[p.Slots.Database(k.Item)]
		require.NoError(t, db.CountsAt(t.Context(), f.topic, []store.Key{k}, []int{partitionOf(int64(k.Item.ID))}, rows[:]))
		wrong[i] = store.CacheValue{Epoch: rows[0].Version.Epoch, Version: rows[0].Version.N, N: 77}
	}
	p.cells.Drop(t.Context(), cells, errs)
	p.cells.TakeLeases(t.Context(), id, cells, errs)
	p.cells.Put(t.Context(), id, cells, wrong, errs)
	for _, err := range errs {
		require.NoError(t, err)
	}
	require.Eventually(t, counts(77), time.Minute, 10*time.Millisecond, "nothing else finds it out")
	sum, err := p.Compare(t.Context(), keys, false)
	require.NoError(t, err)
	require.Equal(t, []int{len(keys), len(keys)}, []int{sum.Present, len(sum.Wrong)})
	require.Eventually(t, counts(1), time.Minute, 10*time.Millisecond)
	sum, err = p.Compare(t.Context(), keys, false)
	require.NoError(t, err)
	require.Empty(t, sum.Wrong)
}
