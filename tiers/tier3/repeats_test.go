package tier3_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sharding/shard"
	"likectl/tiers/tier3"
)

func TestALikeRepeatedDuringAnOutageKeepsItsTime(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		repeated, restarted, first := edgeOf(1, 1), edgeOf(1, 2), edgeOf(1, 3)
		old := likes.Register{Liked: true, Clock: 1, LikedAt: time.Date(1998, 1, 1, 0, 0, 0, 0, time.UTC)}
		b.store(repeated, old)
		b.store(restarted, old)
		b.databaseAway(time.Hour)
		b.do(likes.Clear, restarted)
		for _, e := range []likes.Edge{repeated, restarted, first, repeated} {
			require.Equal(t, likes.Accepted, b.do(likes.Set, e).Outcome)
		}
		b.databaseAway(0)

		s := &stage{world: b.world, t: t, life: life}
		w, p := s.start(tier3.AggregatorHooks{}), partitionOf(1)
		s.until("the log is applied", func() bool { return s.dbs[0].shares[p].Next == int64(len(s.logs[p])) })
		s.end(w)
		s.ends.Wait()

		elsewhere := map[likes.Edge]likes.Register{} // a region that gets the records in another order
		for _, m := range slices.Backward(b.records(first.Item)) {
			elsewhere[m.Edge], _ = elsewhere[m.Edge].Replay(m.Op == likes.Set, m.Fixed, m.LikedAt)
		}
		require.Equal(t, elsewhere, s.dbs[0].edges)
		require.Equal(t, old.LikedAt, elsewhere[repeated].LikedAt)
		require.Equal(t, elsewhere[restarted].Clock.Time(), elsewhere[restarted].LikedAt)
		require.EqualValues(t, 3, s.count(1))
	})
}

func TestAClickWithoutItsReadWinsOverAStoredTimeAhead(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		ahead := likes.ClockAt(time.Now().Add(time.Hour), 9)
		unliked, liked, twice, thenRead, afterRead := edgeOf(1, 1), edgeOf(1, 2), edgeOf(1, 3), edgeOf(1, 4), edgeOf(1, 5)
		for _, e := range []likes.Edge{unliked, liked, twice, thenRead, afterRead} {
			b.store(e, likes.Register{Liked: e != liked, Clock: ahead, LikedAt: time.Unix(1, 0).UTC()})
		}
		ofOtherInstance := []likes.Mutation{{Op: likes.Clear, Edge: afterRead, Fixed: ahead.Next()}}
		require.NoError(t, logrecord.AppendTo(t.Context(), b.Log, shard.Layout{Partitions: partitions}, ofOtherInstance, nil))

		b.databaseAway(time.Hour)
		for _, e := range []likes.Edge{unliked, twice, thenRead} {
			require.Equal(t, likes.Accepted, b.do(likes.Clear, e).Outcome)
		}
		for _, e := range []likes.Edge{liked, twice, afterRead} {
			require.Equal(t, likes.Accepted, b.do(likes.Set, e).Outcome)
		}
		b.databaseAway(0)
		b.try(t.Context(), likes.Set, thenRead) // it is in the log, although no aggregator confirms it

		s := &stage{world: b.world, t: t, life: life}
		w, p := s.start(tier3.AggregatorHooks{}), partitionOf(1)
		s.until("the log is applied", func() bool { return s.dbs[0].shares[p].Next == int64(len(s.logs[p])) })
		s.end(w)
		s.ends.Wait()

		elsewhere := map[likes.Edge]likes.Register{} // a region that gets the records in another order
		for _, m := range slices.Backward(b.records(liked.Item)) {
			elsewhere[m.Edge], _ = elsewhere[m.Edge].Replay(m.Op == likes.Set, m.Fixed, m.LikedAt)
		}
		for e, stored := range s.dbs[0].edges {
			require.Equal(t, e != unliked, stored.Liked, "user %d", e.User)
			require.Equal(t, stored, elsewhere[e])
		}
		require.EqualValues(t, 4, s.count(1))
	})
}
