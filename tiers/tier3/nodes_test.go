package tier3_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/internal/fallback"
	"likectl/tiers/internal/reactioncache"
	"likectl/tiers/tier3"
)

// The rules that keep one node's trouble with that node.
const (
	anyHeartbeat variant = "an item is trusted by the heartbeats of any partition"
	zeroEnd      variant = "an unanswered partition ends at 0"
	noPending    variant = "a partial heartbeat names no sets"
	partialWhole variant = "a partial heartbeat vouches for the cache's counts"
	noRepeat     variant = "a run continues without repeating its notes"
)

var nodeVariants = []variant{anyHeartbeat, zeroEnd}

// asRead returns the heartbeats as a reader without the run's rule takes them.
func (k *node) asRead(all []store.Heartbeat) []store.Heartbeat {
	for i, b := range all {
		switch k.broken { //nolint:exhaustive // other rules are not about heartbeats
		case anyHeartbeat:
			newest := slices.MaxFunc(all, func(a, b store.Heartbeat) int { return a.Applied.Compare(b.Applied) })
			b.At, b.Applied, b.Partial = newest.At, newest.Applied, true
			all = append(all, b)
		case noPending:
			all[i].PendingSets = store.SetSlots{}
		case partialWhole:
			b.Partial = false
			all = append(all, b)
		case noRepeat:
			all[i].Checkpoint.Next = k.dbs[b.Database].shares[b.Partition].Next
		}
	}
	return all
}

// setSlot keeps the users of each of the cache's nodes together.
func (w *world) setSlot(user likes.UserID) uint8 { return uint8(int(user) % w.CacheNodes) } //nolint:gosec // a few

// leaderless is the partition whose leader the fault "leader" takes away.
const leaderless = 1

func (q queue) reachLeader(partition int) error {
	if partition == leaderless && time.Now().Before(q.noLeader) {
		return simtest.NodeDown("the leader")
	}
	return q.reach()
}

func (q queue) ProbeNodes(context.Context) error { return nil }
func (q queue) NodesDown() map[string]time.Time  { return nil }

func (q queue) ReachableBounds(ctx context.Context) ([]store.LogBounds, error) {
	all, err := q.Bounds(ctx)
	q.Mu.Lock()
	defer q.Mu.Unlock()
	if err == nil && q.reachLeader(leaderless) != nil {
		all[leaderless] = store.LogBounds{End: store.UnknownEnd * simtest.Bit(q.broken != zeroEnd)}
	}
	return all, err
}

func (l ledger) outdateCache(ctx context.Context) error {
	return l.step(ctx, l.database, "lease", func() error {
		l.epoch++
		for key := range l.counts {
			l.counted(key)
		}
		return nil
	})
}

// Random runs seldom read an edge long enough after the one write that its cached copies missed.
func TestTheRulesForMissedWritesAreNeeded(t *testing.T) {
	t.Parallel()
	cutOff := func(_ *testing.T, r *run, write func()) {
		r.Mu.Lock()
		r.aggs[0].NodeCut = time.Now().Add(time.Hour)
		r.Mu.Unlock()
		write()
	}
	crashed := func(t *testing.T, r *run, write func()) {
		cutOff(t, r, write)
		r.aggs[0].Dead.Store(true)
		r.fire(t, r.aggs[0])
		r.hire(t, 0)
	}
	for rule, fault := range map[variant]func(*testing.T, *run, func()){noPending: cutOff, partialWhole: cutOff, noRepeat: crashed, oneSetRun: crashed} {
		t.Run(string(rule), func(t *testing.T) {
			t.Parallel()
			for tier := 3; tier <= 4; tier++ {
				require.Empty(t, missedWrite(t, tier, intact, fault), "tier %d", tier)
				require.NotEmpty(t, missedWrite(t, tier, rule, fault), "tier %d", tier)
			}
		})
	}
}

// missedWrite caches an edge and its count, and changes them during a fault. It returns what another instance gets wrong.
func missedWrite(t *testing.T, tier int, broken variant, fault func(*testing.T, *run, func())) map[string]int {
	t.Helper()
	r := newRun(1)
	simtest.Bubble(t, func(t *testing.T) {
		r.world = newWorld(1, "none", broken, 1)
		r.sets = true
		if tier == 4 {
			r.splitUp()
		}
		r.boot(t, 0)
		r.boot(t, 1)
		r.hire(t, 0)
		e := edgeOf(1, 1)
		items := []likes.Item{e.Item}
		readCount := func(k *instance) {
			began := time.Now()
			r.judgeCount(k, store.KeyOf(e), k.service.Counts(t.Context(), e.Counter, items, nil)[0], nil, began)
		}
		read := func(k *instance) {
			began := time.Now()
			r.judgeHas(e, k.service.Has(t.Context(), e.Counter, e.User, items, nil)[0], nil, began)
			readCount(k)
		}
		<-time.After(rest)
		read(r.apis[0])
		fault(t, r, func() {
			r.apply(t.Context(), r.apis[0], likes.Mutation{Op: likes.Set, Edge: e})
			<-time.After(time.Second)
		})
		readCount(r.apis[1]) // after the announcement, and while the cache is still trusted
		<-time.After(rest)
		read(r.apis[1])
		r.apis[0].quit(t.Context())
		r.apis[1].quit(t.Context())
		r.fire(t, r.aggs[0])
		r.ends.Wait()
		r.split.close(t.Context())
	})
	return r.Bad
}

// site is a calm run with four databases and six cache nodes, whose visitors come and go.
type site struct {
	*run
	t        *testing.T
	online   [30]likes.UserID
	visitors likes.UserID
	// failed counts the feeds that lack something, and spooled the likes that were spooled, by partition.
	failed  atomic.Int64
	spooled [partitions]atomic.Int64
}

const siteItems = 400

func onSite(t *testing.T, do func(*site)) {
	t.Helper()
	simtest.Bubble(t, func(t *testing.T) {
		s := &site{run: newRun(2), t: t}
		s.world = newWorld(2, "none", intact, 4)
		s.sets = true
		s.CacheNodes = 6
		s.LogLength = 1000
		s.Without.Youth = true
		s.boot(t, 0)
		s.hire(t, 0)
		<-time.After(2 * time.Second)
		for item := range likes.ItemID(siteItems) {
			s.calls.Go(func() { s.apis[0].service.Counts(t.Context(), likes.Likes, []likes.Item{{Type: 1, ID: item + 1}}, nil) })
		}
		s.visit(2 * time.Second)
		do(s)
		s.apis[0].quit(t.Context())
		for _, w := range s.aggs {
			if w != nil {
				s.fire(t, w)
			}
		}
		s.ends.Wait()
		require.Empty(t, s.Bad)
	})
}

// visit sends five feeds for each like, and returns the statements of all databases but the last.
func (s *site) visit(length time.Duration) (statements float64) {
	ctx := s.t.Context()
	before := s.statements()
	for n := range length / (10 * time.Millisecond) {
		user := &s.online[s.rng.IntN(len(s.online))]
		if *user == 0 || s.rng.IntN(20) == 0 {
			s.visitors++
			*user = s.visitors
		}
		e := edgeOf(likes.ItemID(1+s.rng.IntN(siteItems-20)), *user)
		if n%6 == 0 {
			s.calls.Go(func() { s.like(ctx, e) })
		} else {
			s.calls.Go(func() { s.feed(ctx, e) })
		}
		<-time.After(10 * time.Millisecond)
	}
	s.calls.Wait()
	return float64(s.statements() - before)
}

func (s *site) like(ctx context.Context, e likes.Edge) {
	if len(s.apis[0].like(ctx, e).Version.Mark) < 2 {
		s.spooled[s.layout().Partition(e)].Add(1)
	}
}

// feed reads 20 items from the edge's on.
func (s *site) feed(ctx context.Context, e likes.Edge) {
	items := make([]likes.Item, 20)
	for i := range items {
		items[i] = likes.Item{Type: 1, ID: e.Item.ID + likes.ItemID(i)}
	}
	counts := s.apis[0].service.Counts(ctx, likes.Likes, items, nil)
	own := s.apis[0].service.Has(likes.Lenient(ctx), likes.Likes, e.User, items, nil)
	for i, item := range items {
		spared := s.slots.Database(item) != len(s.dbs)-1 && s.layout().Group(item) != leaderless
		whole := counts[i].Err == nil && counts[i].Source != likes.FromStale && own[i].Err == nil && !own[i].Stale
		if spared && !whole {
			s.failed.Add(1)
		}
	}
}

func (s *site) statements() (n int) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	for _, db := range s.dbs[:len(s.dbs)-1] {
		n += db.statements
	}
	return n
}

// forAnHour sets a time that the function selects in each process.
func (s *site) forAnHour(until func(*node) *time.Time) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	for _, k := range []*node{s.apis[0].node, s.aggs[0].node} {
		*until(k) = time.Now().Add(time.Hour)
	}
}

func TestOneNodesTroubleStaysWithIt(t *testing.T) {
	t.Parallel()
	const length = 4 * time.Second
	for name, c := range map[string]struct {
		fault   func(*site)
		settles time.Duration
		most    float64
	}{
		"a cache node is down": {func(s *site) { s.forAnHour(func(k *node) *time.Time { return &k.NodeCut }) }, length, 2},
		"a database is down":   {func(s *site) { s.forAnHour(func(*node) *time.Time { return &s.dbs[3].away }) }, length, 1.5},
		"a leader is down":     {func(s *site) { s.forAnHour(func(k *node) *time.Time { return &k.noLeader }) }, length, 2},
		"an aggregator joins":  {func(s *site) { s.hire(s.t, 1) }, 0, 1.3},
		"the aggregator restarts": {func(s *site) {
			s.fire(s.t, s.aggs[0])
			s.hire(s.t, 0)
		}, 0, 1.3},
		"an aggregator's first reads miss a node": {func(s *site) {
			s.fire(s.t, s.aggs[0])
			s.hire(s.t, 0)
			s.Mu.Lock()
			defer s.Mu.Unlock()
			s.aggs[0].slowHeartbeats = time.Now().Add(300 * time.Millisecond)
		}, 0, 1.3},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, func(s *site) {
				usual := s.visit(length)
				c.fault(s)
				s.visit(c.settles)
				factor := s.visit(length) / usual
				s.t.Logf("%.2f times the statements", factor)
				require.LessOrEqual(s.t, factor, c.most)
				require.Zero(s.t, s.failed.Load())
				require.Zero(s.t, s.spooled[1-leaderless].Load())
			})
		})
	}
}

func TestWhoAloneCannotReachALeaderLeavesItToOthers(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		a, b := s.start(tier3.AggregatorHooks{}), s.start(tier3.AggregatorHooks{})
		s.until("both hold", func() bool { return s.holds(a) && s.holds(b) })
		s.do(func() { a.noLeader = time.Now().Add(time.Hour) })
		took := s.until("it has yielded", func() bool { return !s.holds(a) })
		require.Greater(t, took, 9*time.Second, "Kafka gets the time to replace a dead broker")
	})
}

func TestHas_OnlyALenientReadGivesUpAtABusyDatabase(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		old, own := edgeOf(1, 7), edgeOf(2, 7)
		b.do(likes.Clear, old)
		<-time.After(5 * time.Second)
		b.apply()
		b.store(old, likes.Register{Liked: true, Clock: b.clock.Now()}) // through another instance
		token := b.do(likes.Set, edgeOf(3, 7)).Version
		whileBusy := func(ctx context.Context, e likes.Edge, seen ...likes.Version) likes.Membership {
			<-time.After(longer)
			b.Mu.Lock()
			b.hang = time.Now().Add(time.Second)
			b.Mu.Unlock()
			ahead := make(chan likes.Membership)
			go func() { ahead <- b.has(edgeOf(9, 9)) }()
			defer func() { <-ahead }()
			<-time.After(10 * time.Millisecond)
			return b.Has(ctx, likes.Likes, e.User, []likes.Item{e.Item}, seen)[0]
		}
		lenient := likes.Lenient(t.Context())
		require.ErrorIs(t, whileBusy(lenient, old).Err, fallback.ErrBusy)
		require.True(t, whileBusy(t.Context(), old).Liked)
		require.True(t, whileBusy(lenient, old, token).Liked)
		b.do(likes.Set, own)
		require.True(t, whileBusy(lenient, own).Liked)
	})
}

func TestHas_ANotedWriteOutdatesWhatAnInstanceRemembers(t *testing.T) {
	t.Parallel()
	onBench(t, false, func(t *testing.T, b *bench) {
		e := edgeOf(1, 7)
		b.store(e, likes.Register{Clock: b.clock.Now()})
		<-time.After(5 * time.Second) // a young set takes no notes
		require.False(t, b.has(e).Liked)
		b.tell()
		require.Empty(t, b.likedOf100(1))
		aggregator := reactioncache.New(simtest.NotedSets{Sets: simtest.Sets{Node: b.Node}}, nil, reactioncache.Source{})
		_, err := aggregator.Note(t.Context(), []store.Write{{Edge: e}}) // a like, whose recent has expired
		require.NoError(t, err)
		b.databaseAway(time.Minute)
		<-time.After(longer)
		require.ErrorIs(t, b.has(e).Err, likes.ErrUnavailable)
	})
}
