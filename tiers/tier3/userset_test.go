package tier3_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/tier3"
)

func (l ledger) UserEdges(ctx context.Context, u likes.UserID, limit int) ([]store.SlotEdge, error) {
	return l.userSet(ctx, l.database, u, limit)
}

func (r registers) UserEdges(ctx context.Context, u likes.UserID, limit int) ([]store.SlotEdge, error) {
	return r.userSet(ctx, r.split.cassandra, u, limit)
}

func (k *node) userSet(ctx context.Context, db *database, u likes.UserID, limit int) ([]store.SlotEdge, error) {
	var found []store.SlotEdge
	if err := k.step(ctx, db, "read", func() error { found = simtest.UserEdges(db.edges, u, limit); return nil }); err != nil {
		return nil, err
	}
	return found, nil
}

func (ledger) SetGeneration(context.Context) (int64, error) { return 1, nil }

func (k *node) setSource(db *database) store.SetSource {
	if k.On("long") {
		return simtest.Histories{SetSource: ledger{k, db}}
	}
	return ledger{k, db}
}

// longFaults are the runs of tier 3 in which users have long histories.
var longFaults = []faults{"long", "long+stall+zombie", "long+away", "long+burst", "long+all"}

func (r *run) storeOldLikes() {
	for _, user := range r.users {
		for _, e := range simtest.OldLikes(user) {
			r.imported = append(r.imported, likes.Mutation{Op: likes.Set, Edge: e, Fixed: 1})
			r.dbs[r.slots.Database(e.Item)].edges[e] = likes.Register{Liked: true, Clock: 1}
		}
	}
}

// setCache is nil in runs without sets.
func (k *node) setCache() store.SetCache {
	if !k.sets {
		return nil
	}
	if k.broken == intact && k.Seed%8 != 7 {
		return simtest.NotedSets{Sets: simtest.Sets{Node: k.Node}}
	}
	return slowSets{simtest.Sets{Node: k.Node, NoLease: k.broken == noSetLease, NoConfirm: k.broken == missedDrop}, k.On("stall")}
}

// countCache has a log of changed counts in runs with sets.
func (k *node) countCache() store.SharedCache {
	plain := simtest.SharedCache{Node: k.Node}
	if k.sets && slices.Contains([]variant{intact, unannounced, noGaps, shardValue, anyHeartbeat, partialWhole, noRepeat}, k.broken) {
		return simtest.Watched{SharedCache: plain, NoConfirm: k.broken == unannounced, NoGaps: k.broken == noGaps}
	}
	return plain
}

// slowSets delays fills, which would otherwise race a window in only one run of thousands.
type slowSets struct {
	simtest.Sets
	stalls bool
}

func (s slowSets) PutSet(ctx context.Context, user likes.UserID, lease store.LeaseID, data string) error {
	if s.stalls {
		<-time.After(s.Between("put", 0, time.Second))
	}
	return s.Sets.PutSet(ctx, user, lease, data)
}

const (
	noSetLease  variant = "a user's set is stored without its lease"
	missedDrop  variant = "a failed drop of sets counts as done"
	oneSetRun   variant = "sets outlive a takeover"
	unannounced variant = "a failed announcement of counts counts as done"
	noGaps      variant = "counts are kept across a gap in the log of changes"
	shardValue  variant = "a shard's value is announced as the count"
)

// likedOf100 returns which of 100 items from one on user 7 likes.
func (b *bench) likedOf100(from likes.ItemID) (liked []likes.ItemID) {
	b.t.Helper()
	items := make([]likes.Item, 100)
	for i := range items {
		items[i] = edgeOf(from+likes.ItemID(i), 7).Item
	}
	for i, m := range b.Has(b.t.Context(), likes.Likes, 7, items, nil) {
		require.NoError(b.t, m.Err)
		if m.Liked {
			liked = append(liked, items[i].ID)
		}
	}
	return liked
}

func TestHas_AnswersNewPagesFromTheUsersSet(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		b.store(edgeOf(250, 7), likes.Register{Liked: true, Clock: b.clock.Now()})
		b.tell()
		require.Empty(t, b.likedOf100(1))
		b.do(likes.Set, edgeOf(350, 7))
		b.databaseAway(time.Minute)
		require.Equal(t, []likes.ItemID{250}, b.likedOf100(200), "without the database")
		require.Equal(t, []likes.ItemID{350}, b.likedOf100(300), "the own like, which is only in the log")
	})
}

func TestHas_UsesNoSetBeyondTheContract(t *testing.T) {
	t.Parallel()
	for name, lag := range map[string]time.Duration{"a little behind": 1500 * time.Millisecond, "far behind": 5 * time.Second} {
		t.Run(name, func(t *testing.T) {
			onBench(t, false, func(t *testing.T, b *bench) {
				applied := time.Now().Add(-lag)
				b.recent(edgeOf(150, 7), likes.ClockAt(applied.Add(time.Millisecond), 9), 1) // of another instance
				b.tellApplied(applied)
				require.Empty(t, b.likedOf100(1))
				<-time.After(time.Until(applied.Add(tier3Contract.EdgeStaleness)))
				require.Equal(t, []likes.ItemID{150}, b.likedOf100(100))
			})
		})
	}
}

func withHistories(b *tier3.Backends, _ *tier3.Own) {
	b.Databases[0].Sets = simtest.Histories{SetSource: b.Databases[0].Sets}
}

func TestHas_ALikeFromTheSpoolStaysUntilItIsApplied(t *testing.T) {
	t.Parallel()
	for name, history := range map[string][]likes.ItemID{"a short history": nil, "a long history": {500, 501, 502}} {
		t.Run(name, func(t *testing.T) {
			onBench(t, true, func(t *testing.T, b *bench) {
				for _, item := range history {
					b.store(edgeOf(item, 7), likes.Register{Liked: true, Clock: b.clock.Now()})
				}
				b.log.set(1_000_000, likes.ErrUnavailable, false)
				require.Equal(t, likes.Accepted, b.do(likes.Set, edgeOf(50, 7)).Outcome)
				<-time.After(time.Minute)
				beforeReplay := time.Now()
				b.log.set(0, nil, false)
				<-time.After(time.Second)
				require.Zero(t, b.spool.Len())
				b.tellApplied(beforeReplay)
				require.Equal(t, []likes.ItemID{50}, b.likedOf100(1))
			}, withHistories)
		})
	}
}

func TestHas_ALongHistoryDuringAnOutage(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		unlikedSince, shown, recent := edgeOf(500, 7), edgeOf(50, 7), edgeOf(600, 7)
		for _, e := range []likes.Edge{unlikedSince, shown} {
			b.store(e, likes.Register{Liked: true, Clock: b.clock.Now()})
		}
		require.True(t, b.has(unlikedSince).Liked)
		b.store(unlikedSince, likes.Register{Clock: b.clock.Now()})
		<-time.After(time.Minute)
		b.tell()
		require.Equal(t, []likes.ItemID{50}, b.likedOf100(1))
		b.databaseAway(time.Minute)
		b.recent(recent, b.clock.Now(), 1)
		<-time.After(nearFresh)

		page := []likes.Item{unlikedSince.Item, shown.Item, recent.Item, edgeOf(700, 7).Item, edgeOf(701, 7).Item}
		got := b.Has(t.Context(), likes.Likes, 7, page, nil)
		require.ErrorIs(t, got[0].Err, likes.ErrUnavailable, "memory is older than the set")
		require.True(t, got[1].Liked)
		require.True(t, got[2].Liked)
		require.ErrorIs(t, got[3].Err, likes.ErrUnavailable)
	}, withHistories)
}
