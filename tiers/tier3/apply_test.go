package tier3_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/clock"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/tier3"
)

func TestApply_AnswersWithTheOwnChangeAndReadsItWithTheToken(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e, other := edgeOf(1, 1), edgeOf(1, 2)
		b.store(other, likes.Register{Liked: true, Clock: 1})
		bound, _ := b.clock.Bound()
		began := time.Now()
		r := b.do(likes.Set, e)
		require.Equal(t, likes.Changed, r.Outcome)
		require.EqualValues(t, 2, r.Count.N)
		require.GreaterOrEqual(t, time.Since(began), 2*bound, "only then the time has surely passed the latest that it can have been")
		require.EqualValues(t, 2, b.count(e.Item, r.Version).N, "not applied, and in the count")
		require.True(t, b.has(e).Liked)
		again := b.do(likes.Set, e)
		require.Equal(t, likes.Unchanged, again.Outcome)
		require.EqualValues(t, 2, again.Count.N)
		require.Greater(t, again.Version.Clock, r.Version.Clock)
		back := b.do(likes.Clear, e)
		require.EqualValues(t, 1, back.Count.N)
		require.EqualValues(t, 1, b.count(e.Item, r.Version, again.Version, back.Version, back.Version).N, "the newest of an edge counts")
		third := edgeOf(1, 3)
		like := b.do(likes.Set, third).Version
		require.EqualValues(t, 2, b.count(e.Item, like, like).N, "once")
		b.apply()
		require.EqualValues(t, 2, b.count(e.Item, r.Version, back.Version, like).N)
		require.False(t, b.has(e).Liked)
	})
}

func TestApply_OperationsOfOneCallFollowEachOther(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e, other := edgeOf(1, 1), edgeOf(1, 2)
		view := likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: e.Item}, Event: likes.EventID{1}}
		rs := b.Apply(t.Context(), []likes.Mutation{
			{Op: likes.Set, Edge: e}, {Op: likes.Clear, Edge: e}, {Op: likes.Clear, Edge: e}, {Op: likes.Set, Edge: other}, {Op: likes.Set, Edge: e}, view, view,
		})
		var counts []int64
		var outcomes []likes.Outcome
		for _, r := range rs {
			require.NoError(t, r.Err)
			counts, outcomes = append(counts, r.Count.N), append(outcomes, r.Outcome)
		}
		require.Equal(t, []int64{1, 0, 0, 1, 2, 1, 1}, counts)
		require.Equal(t, []likes.Outcome{likes.Changed, likes.Changed, likes.Unchanged, likes.Changed, likes.Changed, likes.Changed, likes.Unchanged}, outcomes)
		require.Less(t, rs[0].Version.Clock, rs[1].Version.Clock)
		require.Less(t, rs[1].Version.Clock, rs[2].Version.Clock)
		require.Less(t, rs[2].Version.Clock, rs[4].Version.Clock)
		b.apply()
		require.EqualValues(t, 2, b.count(e.Item, rs[4].Version).N)
	})
}

// A repeated like keeps its original time.
func TestApply_ALikeOfWhatIsLikedKeepsWhenItBegan(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		stored, fresh := edgeOf(1, 1), edgeOf(1, 2)
		began := likes.ClockEpoch().AddDate(1, 0, 0)
		b.store(stored, likes.Register{Liked: true, Clock: likes.ClockAt(began, 1), LikedAt: began})
		b.do(likes.Set, stored)
		b.do(likes.Set, fresh)
		<-time.After(time.Second)
		b.do(likes.Set, fresh)
		all := b.records(stored.Item)
		require.Len(t, all, 3)
		require.Equal(t, began, all[0].LikedAt)
		require.Equal(t, all[1].LikedAt, all[2].LikedAt)
		b.do(likes.Clear, fresh)
		at := b.do(likes.Set, fresh).Version.Clock.Time()
		require.Equal(t, at, b.records(stored.Item)[4].LikedAt, "this one does")
	})
}

func TestApply_ErasedUsersAreRefused(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		b.erase(1)
		rs := b.Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: edgeOf(1, 1)}, {Op: likes.Set, Edge: edgeOf(1, 2)}})
		require.ErrorIs(t, rs[0].Err, likes.ErrErased)
		require.NoError(t, rs[1].Err)
		replayed := b.Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: edgeOf(1, 1), Fixed: 5}})[0]
		require.NoError(t, replayed.Err)
		require.Equal(t, likes.Superseded, replayed.Outcome)
		require.Len(t, b.records(edgeOf(1, 1).Item), 1)

		var reported []likes.Result
		s, err := tier3.Start(b.Backends, tier3.Own{}, tier3Contract, small, tier3.Hooks{
			Answered: func(_ []likes.Mutation, results []likes.Result) { reported = append(reported, results...) },
		})
		require.NoError(t, err)
		s.Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: edgeOf(1, 1)}, {}})
		require.NoError(t, s.Close(t.Context()))
		require.Len(t, reported, 1, "the invalid operation is left out")
		require.ErrorIs(t, reported[0].Err, likes.ErrErased)
	})
}

// An unsynchronized clock must not stamp operations.
func TestApply_WithoutAMeasuredClockNothingIsTaken(t *testing.T) {
	t.Parallel()
	onBench(t, true, func(t *testing.T, b *bench) {
		back := b.Backends
		back.Clock = clock.New(9)
		s, err := tier3.Start(back, tier3.Own{Spool: b.spool}, tier3Contract, small, tier3.Hooks{})
		require.NoError(t, err)
		r := s.Apply(t.Context(), []likes.Mutation{{Op: likes.Set, Edge: edgeOf(1, 1)}})[0]
		require.ErrorIs(t, r.Err, likes.ErrUnavailable)
		require.Empty(t, b.records(edgeOf(1, 1).Item))
		require.Zero(t, b.spool.Len())
		require.NoError(t, s.Close(t.Context()))
	})
}

// An import or a region with a wrong clock left an edge's clock years ahead. A new write gets a later clock, and does
// not wait for that time.
func TestApply_AClockFarAheadIsWaitedForInTheDatabase(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e := edgeOf(1, 1)
		far := likes.ClockAt(time.Now().AddDate(10, 0, 0), 9)
		b.store(e, likes.Register{Liked: true, Clock: far})
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		require.ErrorIs(t, b.try(ctx, likes.Clear, e).Err, likes.ErrUncertain, "nobody applies the log")
		time.AfterFunc(300*time.Millisecond, b.apply)
		r := b.do(likes.Clear, e)
		require.Greater(t, r.Version.Clock, far)
		require.EqualValues(t, 5, r.Version.Clock.Instance(), "no two instances give one clock")
		require.False(t, b.has(e, r.Version).Liked)

		b.store(e, likes.Register{Liked: true, Clock: likes.MaxClock})
		require.ErrorIs(t, b.try(t.Context(), likes.Clear, e).Err, likes.ErrUnavailable, "nothing is later")
	})
}

func TestApply_ReplaysKeepTheirClocks(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e := edgeOf(1, 1)
		at := likes.ClockAt(likes.ClockEpoch().AddDate(3, 0, 0), 1)
		b.store(e, likes.Register{Liked: true, Clock: at})
		view := likes.Edge{Counter: likes.Views, Item: e.Item}
		rs := b.Apply(t.Context(), []likes.Mutation{
			{Op: likes.Clear, Edge: e, Fixed: at - 1}, {Op: likes.Clear, Edge: e, Fixed: at + 1}, {Op: likes.Add, Edge: view, Fixed: at, Event: likes.EventID{1}},
		})
		require.Equal(t, likes.Superseded, rs[0].Outcome)
		require.Equal(t, likes.Changed, rs[1].Outcome)
		for i, want := range []likes.Clock{at - 1, at + 1, 0} {
			require.NoError(t, rs[i].Err)
			require.Equal(t, want, rs[i].Version.Clock)
			require.Zero(t, rs[i].Count, "replays carry no count")
		}
		require.False(t, b.has(e).Liked, "recents know of the one that is newer")
	})
}

func TestApply_TheLogIsAskedAgainBeforeTheSpool(t *testing.T) {
	t.Parallel()
	onBench(t, true, func(t *testing.T, b *bench) {
		b.log.set(1, simtest.Down("the partition's leader"), false)
		require.Equal(t, likes.Changed, b.do(likes.Set, edgeOf(1, 1)).Outcome)
		require.Zero(t, b.spool.Len())
	})
}

// While the log is down, the operation is spooled. This instance shows it, and so does any instance given its token.
// It later reaches the log with its original clock.
func TestApply_WhatTheLogDoesNotTakeIsSpooled(t *testing.T) {
	t.Parallel()
	for name, landed := range map[string]bool{"and does not have": false, "and has": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onBench(t, true, func(t *testing.T, b *bench) {
				e := edgeOf(1, 1)
				b.log.set(1000, likes.Errorf(likes.ErrUncertain, "the answer was lost"), landed)
				r := b.do(likes.Set, e)
				require.Equal(t, likes.Accepted, r.Outcome)
				require.Zero(t, r.Count)
				require.Equal(t, 1, b.spool.Len())
				require.True(t, b.has(e).Liked)
				require.EqualValues(t, 1, b.count(e.Item, r.Version).N)
				require.True(t, b.has(e, r.Version).Liked)

				b.log.set(0, nil, false)
				<-time.After(time.Second)
				require.Zero(t, b.spool.Len())
				b.apply()
				b.Mu.Lock()
				require.Equal(t, r.Version.Clock, b.dbs[0].edges[e].Clock)
				b.Mu.Unlock()
				<-time.After(2 * time.Second)
				require.EqualValues(t, 1, b.count(e.Item).N, "once")
			})
		})
	}
}

func TestApply_WithoutASpoolErrorsSayWhetherItMayBeThere(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		for _, kind := range []error{likes.ErrUnavailable, likes.ErrUncertain} {
			b.log.set(1000, likes.Errorf(kind, "failed"), false)
			r := b.try(t.Context(), likes.Set, edgeOf(1, 1))
			require.ErrorIs(t, r.Err, kind)
			require.Equal(t, errors.Is(kind, likes.ErrUncertain), errors.Is(r.Err, likes.ErrUncertain))
		}
		b.log.set(1000, likes.Errorf(likes.ErrUncertain, "failed"), false)
		time.AfterFunc(90*time.Millisecond, func() { b.log.set(1000, likes.Errorf(likes.ErrUnavailable, "failed"), false) })
		r := b.try(t.Context(), likes.Set, edgeOf(1, 1))
		require.ErrorIs(t, r.Err, likes.ErrUncertain, "once it may be there, it may be there")
	})
}

// Each partition has its own result.
func TestApply_EachPartitionAnswersForItself(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		kinds := [partitions]error{likes.Errorf(likes.ErrUncertain, "no answer"), likes.Errorf(likes.ErrUnavailable, "no leader")}
		b.log.of = func(partition int) error { return kinds[partition] }
		ms := make([]likes.Mutation, partitions)
		for p := range ms {
			ms[p] = likes.Mutation{Op: likes.Set, Edge: edgeOf(likes.ItemID(itemIn(p)), 1)}
		}
		for p, r := range b.Apply(t.Context(), ms) {
			require.ErrorIs(t, r.Err, kinds[p])
		}
	})
}

// A topic may take less at once than a spool gives back.
func TestApply_WhatIsTooMuchAtOnceIsAppendedApart(t *testing.T) {
	t.Parallel()
	onBench(t, true, func(t *testing.T, b *bench) {
		b.log.set(1000, simtest.Down("the log"), false)
		for user := range likes.UserID(9) {
			require.Equal(t, likes.Accepted, b.do(likes.Set, edgeOf(1, user+1)).Outcome)
		}
		b.log.mu.Lock()
		b.log.fail, b.log.most = 0, 2
		b.log.mu.Unlock()
		<-time.After(2 * time.Second)
		require.Zero(t, b.spool.Len())
		b.apply()
		require.EqualValues(t, 9, b.count(edgeOf(1, 1).Item).N)
	})
}

// A cancelled call was never acknowledged, so its operation need not be spooled.
func TestApply_NothingIsSpooledForWhoHasGone(t *testing.T) {
	t.Parallel()
	onBench(t, true, func(t *testing.T, b *bench) {
		b.log.set(1000, likes.Errorf(likes.ErrUncertain, "failed"), false)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(50*time.Millisecond, cancel)
		require.ErrorIs(t, b.try(ctx, likes.Set, edgeOf(1, 1)).Err, likes.ErrUncertain)
		require.Zero(t, b.spool.Len())
	})
}

func TestApply_ADatabaseThatIsAwayCostsTheCountOnly(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e := edgeOf(1, 1)
		b.databaseAway(time.Minute)
		r := b.do(likes.Set, e)
		require.Equal(t, likes.Accepted, r.Outcome)
		require.Zero(t, r.Count)
		require.Len(t, b.records(e.Item), 1)
		require.ErrorIs(t, b.count(e.Item).Err, likes.ErrUnavailable, "nobody knows")
		require.ErrorIs(t, b.count(e.Item, r.Version).Err, likes.ErrNotYet)
		require.True(t, b.has(e).Liked, "it is recent")
		require.ErrorIs(t, b.has(edgeOf(1, 2)).Err, likes.ErrUnavailable, "not a no")
		b.databaseAway(0)
		require.EqualValues(t, 1, b.count(e.Item, r.Version).N)
	})
}

func TestApply_ADatabaseThatHangsHoldsNothingUp(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		b.Mu.Lock()
		b.hang = time.Now().Add(time.Minute)
		b.Mu.Unlock()
		began := time.Now()
		r := b.do(likes.Set, edgeOf(1, 1))
		require.Equal(t, likes.Accepted, r.Outcome)
		require.Less(t, time.Since(began), 2*time.Second)
		require.Len(t, b.records(edgeOf(1, 1).Item), 1)
		b.Mu.Lock()
		b.hang = time.Time{}
		b.Mu.Unlock()
	})
}

func TestClose_WaitsForCallsUnderWayAndRefusesOthers(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		done, closed := make(chan likes.Result), make(chan error)
		go func() { done <- b.try(t.Context(), likes.Set, edgeOf(1, 1)) }()
		synctest.Wait()
		go func() { closed <- b.Close(t.Context()) }()
		synctest.Wait()
		require.ErrorIs(t, b.try(t.Context(), likes.Set, edgeOf(1, 2)).Err, likes.ErrUnavailable)
		r := <-done
		require.NoError(t, r.Err)
		require.Equal(t, likes.Changed, r.Outcome)
		require.NoError(t, <-closed)
	})
}

// Without an instance id, new likes are rejected. Replays and events are still accepted.
func TestApply_OnlyWithAnIDOfItsOwn(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e := edgeOf(1, 1)
		b.clock.Hold(9, time.Now().Add(time.Minute))
		require.EqualValues(t, 9, b.do(likes.Set, e).Version.Clock.Instance())
		<-time.After(time.Minute)
		before := len(b.records(e.Item))
		rs := b.Apply(t.Context(), []likes.Mutation{
			{Op: likes.Clear, Edge: e},
			{Op: likes.Set, Edge: edgeOf(1, 2), Fixed: likes.ClockAt(time.Now(), 3)},
			{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: e.Item}, Event: likes.EventID{1}},
		})
		require.ErrorIs(t, rs[0].Err, likes.ErrUnavailable)
		require.NoError(t, rs[1].Err)
		require.NoError(t, rs[2].Err)
		require.ErrorIs(t, b.try(t.Context(), likes.Clear, e).Err, likes.ErrUnavailable)
		require.Len(t, b.records(e.Item), before+2)
		require.NoError(t, b.count(e.Item).Err, "reads go on")
		b.clock.Hold(4, time.Now().Add(time.Minute))
		require.EqualValues(t, 4, b.do(likes.Clear, e).Version.Clock.Instance())
	})
}

// Operations that saw the same state of an edge get distinct clocks, even if the edge's clock is in the future.
func TestApply_NoClockTwiceOnOneEdge(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e := edgeOf(1, 1)
		b.store(e, likes.Register{Liked: true, Clock: likes.ClockAt(time.Now().Add(500*time.Millisecond), 9)})
		results := make(chan likes.Result)
		const calls = 8
		for i := range calls {
			go func() { results <- b.try(t.Context(), likes.Set+likes.Op(i%2), e) }()
		}
		seen := map[likes.Clock]bool{}
		for range calls {
			r := <-results
			require.NoError(t, r.Err)
			require.False(t, seen[r.Version.Clock], "%v was given twice", r.Version.Clock)
			seen[r.Version.Clock] = true
		}
		require.Len(t, seen, calls)
	})
}

func TestOnlyTheFirstLikeOfAnEdgeReachesTheDatabaseWithAHint(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		b.store(edgeOf(1, 2), likes.Register{Clock: 1})
		b.do(likes.Set, edgeOf(1, 1))
		b.do(likes.Set, edgeOf(1, 2))
		b.do(likes.Clear, edgeOf(1, 3))
		b.do(likes.Set, edgeOf(1, 4))
		b.do(likes.Set, edgeOf(1, 4))
		b.databaseAway(time.Minute)
		b.do(likes.Set, edgeOf(1, 5))
		b.databaseAway(0)

		first := map[likes.UserID]bool{}
		b.dbs[0].refuse = func(w store.Window) error {
			for _, write := range w.Writes {
				first[write.Edge.User] = write.First
			}
			return nil
		}
		var ends sync.WaitGroup
		k := b.world.node("aggregator", 0, 0)
		a := start(t, k, tier3.AggregatorConfig{Member: k.Name, LeaseTTL: life, Lanes: 1, MaxEvents: 100, Remembered: time.Hour}, tier3.AggregatorHooks{}, &ends)
		<-time.After(5 * time.Second)
		a.stop()
		require.NoError(t, a.Close(t.Context()))
		ends.Wait()
		require.Equal(t, map[likes.UserID]bool{1: true, 2: false, 3: false, 4: false, 5: false}, first)
	})
}
