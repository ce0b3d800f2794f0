package tier3_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/listing"
	"likectl/pkg/store/sharding/shard"
	"likectl/tiers/tier3"
)

// longer exceeds the in-process cache's TTL.
const longer = 1100 * time.Millisecond

func TestCounts_TheCacheIsBelievedOnlyWithHeartbeats(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		item := edgeOf(1, 1).Item
		b.cell(item, store.CacheValue{Epoch: 1, Version: 7, N: 70})
		require.Zero(t, b.count(item).N, "nobody tells the cache: the database says 0")
		<-time.After(longer)
		b.cell(item, store.CacheValue{Epoch: 1, Version: 8, N: 80})
		b.tell()
		c := b.count(item)
		require.EqualValues(t, 80, c.N)
		require.Equal(t, likes.FromCache, c.Source)
		<-time.After(2 * time.Second)
		require.Zero(t, b.count(item).N, "the last heartbeat is too old")
		other := edgeOf(2, 1).Item
		b.cell(other, store.CacheValue{Epoch: 0, Version: 9, N: 90})
		b.tell()
		require.Zero(t, b.count(other).N, "of a history that is over")
	})
}

func TestCounts_NeverOlderThanTheOneBefore(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		item := edgeOf(1, 1).Item
		b.cell(item, store.CacheValue{Epoch: 1, Version: 8, N: 80})
		b.tell()
		require.EqualValues(t, 80, b.count(item).N)
		<-time.After(longer)
		b.cell(item, store.CacheValue{Epoch: 1, Version: 7, N: 70}) // a replica was promoted
		b.Mu.Lock()
		b.dbs[0].counts[store.Key{Counter: likes.Likes, Item: item}], b.dbs[0].shares[shard.Partition(item, partitions)].Next = 90, 9
		b.Mu.Unlock()
		b.tell()
		c := b.count(item)
		require.EqualValues(t, 90, c.N)
		require.Equal(t, likes.FromStore, c.Source)
	})
}

// After a move, the target publishes counts before every instance has the new map. One that took
// such a count would go back to the source's frozen one as soon as it missed the cache.
func TestCounts_AnEntryOfAnUnknownEpochIsAMiss(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e := edgeOf(1, 1)
		tok := b.do(likes.Set, e).Version
		b.apply()
		for _, seen := range [][]likes.Version{nil, {tok}} {
			<-time.After(longer)
			b.cell(e.Item, store.CacheValue{Epoch: 2, Version: 9, N: 74})
			b.tell()
			require.EqualValues(t, 1, b.count(e.Item, seen...).N)
		}
	})
}

// A cached count serves a token if it is past the token's offset, and is believed.
func TestCounts_WithATokenFromTheCacheOrTheSnapshot(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e := edgeOf(1, 1)
		tok := b.do(likes.Set, e).Version // at offset 0
		b.cell(e.Item, store.CacheValue{Epoch: 1, Version: 1, N: 500})
		require.EqualValues(t, 1, b.count(e.Item, tok).N, "nobody tells the cache")
		b.cell(e.Item, store.CacheValue{Epoch: 1, Version: 0, N: 500})
		b.tell()
		require.EqualValues(t, 1, b.count(e.Item, tok).N, "it does not include the offset")
		b.cell(e.Item, store.CacheValue{Epoch: 1, Version: 1, N: 500})
		require.EqualValues(t, 500, b.count(e.Item, tok).N)
	})
}

// Lists come from the databases, which lag the log. A read with a version token waits for them.
func TestLists_WithAToken(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e, other := edgeOf(1, 1), edgeOf(2, 2)
		tok := b.do(likes.Set, e).Version
		// This world's databases list nothing; what matters is whether they are asked to.
		waits := func(item likes.Item, user likes.UserID, seen ...likes.Version) [2]bool {
			ctx := listing.Exact(t.Context(), seen...)
			_, _, likers := b.Likers(ctx, likes.Likes, item, "", 10)
			_, _, likedBy := b.LikedBy(ctx, likes.Likes, user, "", 10)
			return [2]bool{errors.Is(likers, likes.ErrNotYet), errors.Is(likedBy, likes.ErrNotYet)}
		}
		require.Equal(t, [2]bool{}, waits(e.Item, e.User))
		require.Equal(t, [2]bool{true, true}, waits(e.Item, e.User, tok))
		require.Equal(t, [2]bool{}, waits(other.Item, other.User, tok), "it is not of these lists")
		b.apply()
		require.Equal(t, [2]bool{}, waits(e.Item, e.User, tok))
	})
}

// A list reports when the databases lag too far behind the log. The lag comes from the aggregators, or from the log if
// none is running.
func TestLists_SayThatTheyAreLate(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e := edgeOf(1, 1)
		late := func() (late [2]bool) {
			_, _, _ = b.Likers(listing.Noting(t.Context(), &late[0]), likes.Likes, e.Item, "", 10) // this world's databases list nothing
			_, _, _ = b.LikedBy(listing.Noting(t.Context(), &late[1]), likes.Likes, e.User, "", 10)
			return late
		}
		b.tell()
		require.Equal(t, [2]bool{}, late())
		applied := time.Now()
		b.do(likes.Set, e)
		b.tellApplied(applied)
		require.Equal(t, [2]bool{}, late(), "not yet")
		<-time.After(tier3Contract.EdgeStaleness + longer)
		b.tellApplied(applied)
		require.Equal(t, [2]bool{true, true}, late())
		b.apply()
		b.tell()
		require.Equal(t, [2]bool{}, late())

		<-time.After(time.Minute) // no heartbeats
		require.Equal(t, [2]bool{}, late(), "the log has nothing more")
		b.do(likes.Set, edgeOf(2, 1))
		<-time.After(tier3Contract.EdgeStaleness + longer)
		require.Equal(t, [2]bool{true, true}, late())
		b.apply()
		<-time.After(longer)
		require.Equal(t, [2]bool{}, late())
	})
}

// Tokens of another tier say nothing but a clock.
func TestCounts_TokensThatSayNothingWaitForTheDatabase(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e := edgeOf(1, 1)
		tok := likes.Version{Edge: e, Clock: 10, Mark: "12345678"}
		require.ErrorIs(t, b.count(e.Item, tok).Err, likes.ErrNotYet)
		require.ErrorIs(t, b.has(e, tok).Err, likes.ErrNotYet)
		b.store(e, likes.Register{Liked: true, Clock: 10})
		<-time.After(longer)
		require.EqualValues(t, 1, b.count(e.Item, tok).N)
		require.True(t, b.has(e, tok).Liked)

		tok.Clock, tok.Epoch = 20, 1
		require.ErrorIs(t, b.count(e.Item, tok).Err, likes.ErrNotYet)
		b.Mu.Lock()
		b.dbs[0].epoch = 2
		b.Mu.Unlock()
		require.NoError(t, b.count(e.Item, tok).Err, "of a history that is over: it is lost")
		require.NoError(t, b.has(e, tok).Err)
	})
}

// A database read updates an older cached value.
func TestCounts_ATokenReadTellsTheCache(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e := edgeOf(1, 1)
		tok := b.do(likes.Set, e).Version
		b.cell(e.Item, store.CacheValue{Epoch: 1, Version: 0, N: 500})
		b.apply()
		require.EqualValues(t, 1, b.count(e.Item, tok).N)
		b.Mu.Lock()
		defer b.Mu.Unlock()
		require.Equal(t, store.CacheValue{Epoch: 1, Version: 1, N: 1}, *b.Redis.Entries[store.CacheKey{Counter: likes.Likes, Item: e.Item}].Value)
	})
}

func TestCounts_AMissFillsAnEmptyCellByItsLease(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e := edgeOf(1, 1)
		b.store(e, likes.Register{Liked: true, Clock: 1})
		require.EqualValues(t, 1, b.count(e.Item).N)
		b.Mu.Lock()
		defer b.Mu.Unlock()
		x := b.Redis.Entries[store.CacheKey{Counter: likes.Likes, Item: e.Item}]
		require.NotNil(t, x)
		require.EqualValues(t, 1, x.Value.N)
		require.Empty(t, x.Leases)
	})
}

// A count's AsOf reflects how far the log is applied. The count is marked stale if that is too long ago.
func TestCounts_AreNoYoungerThanTheLogThatIsApplied(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e := edgeOf(1, 1)
		b.tell()
		c := b.count(e.Item)
		require.Equal(t, likes.FromStore, c.Source)
		require.False(t, c.AsOf.After(time.Now()))
		require.WithinDuration(t, time.Now(), c.AsOf, 400*time.Millisecond)

		applied := time.Now()
		tok := b.do(likes.Set, e).Version
		acked := time.Now()
		for range 8 { // aggregators live, and do not get on
			b.tellApplied(applied)
			c := b.count(e.Item)
			require.NoError(t, c.Err)
			require.Zero(t, c.N)
			require.False(t, c.AsOf.After(acked))
			require.WithinDuration(t, applied, c.AsOf, 600*time.Millisecond)
			require.Equal(t, time.Since(c.AsOf) > tier3Contract.CountStaleness, c.Source == likes.FromStale, "after %v", time.Since(c.AsOf))
			<-time.After(500 * time.Millisecond)
		}
		c = b.count(e.Item, tok)
		require.EqualValues(t, 1, c.N)
		require.Equal(t, likes.FromStale, c.Source, "others' operations may be missing")
		r := b.do(likes.Set, edgeOf(1, 2))
		require.EqualValues(t, 1, r.Count.N)
		require.Equal(t, likes.FromStale, r.Count.Source)
		require.False(t, r.Count.AsOf.After(acked))

		b.apply()
		b.Mu.Lock()
		clear(b.Redis.Entries) // the cache is not updated
		b.Mu.Unlock()
		<-time.After(longer)
		b.tell()
		c = b.count(e.Item)
		require.EqualValues(t, 2, c.N)
		require.NotEqual(t, likes.FromStale, c.Source)
		require.WithinDuration(t, time.Now(), c.AsOf, 400*time.Millisecond)
	})
}

// Without heartbeats, the instance polls the log's end.
func TestCounts_WithoutHeartbeatsAreAsOldAsTheLogShows(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		<-time.After(time.Minute)
		e := edgeOf(1, 1)
		c := b.count(e.Item)
		require.Equal(t, likes.FromStore, c.Source, "the log has nothing more")
		require.WithinDuration(t, time.Now(), c.AsOf, 400*time.Millisecond)
		b.do(likes.Set, e)
		acked := time.Now()
		<-time.After(time.Second)
		c = b.count(e.Item)
		require.NotEqual(t, likes.FromStale, c.Source)
		require.False(t, c.AsOf.After(acked))
		<-time.After(tier3Contract.CountStaleness)
		c = b.count(e.Item)
		require.Zero(t, c.N)
		require.Equal(t, likes.FromStale, c.Source)
		require.False(t, c.AsOf.After(acked))
		b.apply()
		<-time.After(longer)
		c = b.count(e.Item)
		require.EqualValues(t, 1, c.N)
		require.Equal(t, likes.FromStore, c.Source)

		b.Mu.Lock()
		b.quiet, b.Cut = time.Now().Add(time.Hour), time.Now().Add(time.Hour)
		b.Mu.Unlock()
		<-time.After(tier3Contract.CountStaleness + longer)
		c = b.count(e.Item)
		require.EqualValues(t, 1, c.N)
		require.Equal(t, likes.FromStale, c.Source, "neither the cache nor the log says anything")
	})
}

// Records applied in one database epoch may be lost in the next.
func TestCounts_OfANewHistoryAreNotAsOfTheOldOne(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e := edgeOf(1, 1)
		b.do(likes.Set, e)
		acked := time.Now()
		b.apply()
		<-time.After(time.Second)
		b.tell()
		require.EqualValues(t, 1, b.count(e.Item).N)
		b.Mu.Lock() // a replica without the last commits was promoted
		db := b.dbs[0]
		db.epoch = 2
		clear(db.edges)
		clear(db.counts)
		db.shares[shard.Partition(e.Item, partitions)].Next = 0
		b.Mu.Unlock()
		<-time.After(2*time.Second + longer) // no heartbeats, so the cache eventually expires
		c := b.count(e.Item)
		require.Zero(t, c.N)
		require.False(t, c.AsOf.After(acked))
	})
}

func TestHas_TheNewestOfRecentsDatabaseAndToken(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		now := likes.ClockAt(time.Now(), 3)
		newer, older := edgeOf(1, 1), edgeOf(1, 2)
		b.store(newer, likes.Register{Liked: true, Clock: now})
		b.recent(newer, now+1, 0)
		require.False(t, b.has(newer).Liked)
		b.store(older, likes.Register{Liked: true, Clock: now})
		b.recent(older, now-1, 0)
		require.True(t, b.has(older).Liked)

		e := edgeOf(1, 3)
		tok := b.do(likes.Set, e).Version
		b.Mu.Lock()
		clear(b.Redis.Recents)
		b.Mu.Unlock()
		<-time.After(longer)
		require.True(t, b.has(e, tok).Liked)
		silent := likes.Version{Edge: e, Clock: tok.Clock + 1}
		require.ErrorIs(t, b.has(e, tok, silent).Err, likes.ErrNotYet)
	})
}

// The user of a recent operation is erased before it is applied, and the note of it stays.
func TestHas_WhoIsErasedLikesNothingSoon(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e := edgeOf(1, 1)
		tok := b.do(likes.Set, e).Version
		require.True(t, b.has(e).Liked)
		b.erase(1)
		<-time.After(tier3Contract.EdgeStaleness)
		for range 2 {
			m := b.has(e)
			require.NoError(t, m.Err)
			require.False(t, m.Liked)
		}
		m := b.has(e, tok)
		require.NoError(t, m.Err)
		require.False(t, m.Liked, "whatever a token says")
	})
}

// A like that the log has lost stays in recents for a day, but must not be reported.
func TestHas_WhatTheLogHasLostIsNotLiked(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		gone, behind := edgeOf(1, 1), edgeOf(1, 2)
		b.do(likes.Set, gone)
		b.Mu.Lock()
		p := shard.Partition(gone.Item, partitions)
		b.logs[p] = b.logs[p][:0]
		b.Mu.Unlock()
		b.do(likes.Set, behind)
		acked := time.Now()
		<-time.After(20 * time.Second)
		b.tell()
		require.True(t, b.has(gone).Liked, "nobody has seen it")
		b.Mu.Lock() // an aggregator has, and applies the log from its new end on
		b.dbs[0].epoch++
		b.Mu.Unlock()
		b.tellApplied(acked)
		<-time.After(2 * time.Second)
		b.tellApplied(acked)
		require.True(t, b.has(behind).Liked, "it is in the log")
		b.apply()
		b.tell()
		<-time.After(2 * time.Second)
		b.tell()
		require.False(t, b.has(gone).Liked)
		require.True(t, b.has(behind).Liked)
		b.do(likes.Set, gone)
		require.True(t, b.has(gone).Liked)
	})
}

func TestStart_RefusesWhatCannotBe(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		for name, change := range map[string]func(*tier3.Backends, *tier3.Config){
			"no database":   func(k *tier3.Backends, _ *tier3.Config) { k.Databases = nil },
			"no near cache": func(_ *tier3.Backends, c *tier3.Config) { c.LocalCounters = 0 },
			"near too long": func(_ *tier3.Backends, c *tier3.Config) { c.LocalFresh = 2 * time.Second },
			"no lane":       func(_ *tier3.Backends, c *tier3.Config) { c.Read.Lanes = 0 },
			"no batch":      func(_ *tier3.Backends, c *tier3.Config) { c.Append.MaxBatch = 0 },
		} {
			k, c := b.Backends, small
			k.Databases = slices.Clone(k.Databases)
			change(&k, &c)
			_, err := tier3.Start(k, tier3.Own{}, tier3Contract, c, tier3.Hooks{})
			require.ErrorIs(t, err, likes.ErrInvalid, name)
		}
	})
}

// After the reference clock goes back, heartbeats from the future must be ignored.
func TestCounts_HeartbeatsFromTheFutureSayNothing(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e := edgeOf(1, 1)
		b.cell(e.Item, store.CacheValue{Epoch: 1, Version: 0, N: 0})
		ahead := time.Now().Add(5 * time.Minute)
		b.tellAt(ahead, ahead)
		b.do(likes.Set, e)
		<-time.After(tier3Contract.CountStaleness + longer)
		c := b.count(e.Item)
		require.Zero(t, c.N)
		require.Equal(t, likes.FromStale, c.Source, "the log has more")
		b.apply()
		<-time.After(longer)
		require.EqualValues(t, 1, b.count(e.Item).N, "and nobody has told the cache")
	})
}
