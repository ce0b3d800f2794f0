package tier3_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sharding/shard"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/tier3"
)

// stage is a world without faults but those that the test makes.
type stage struct {
	*world
	t    *testing.T
	ends sync.WaitGroup
	n    int
	life time.Duration
	all  []*worker
}

// onStage runs a test in a bubble with the given number of databases.
func onStage(t *testing.T, databases int, do func(s *stage)) {
	t.Helper()
	simtest.Bubble(t, func(t *testing.T) {
		s := &stage{world: newWorld(1, "none", intact, databases), t: t, life: life}
		do(s)
		for _, w := range s.all {
			s.end(w)
		}
		s.ends.Wait()
		require.Empty(t, s.Bad)
	})
}

func (s *stage) start(hooks tier3.AggregatorHooks) *worker {
	s.n++
	k := s.node("worker", s.n, 0)
	k.ofLog = logGuard{k}
	w := start(s.t, k, tier3.AggregatorConfig{Member: k.Name, LeaseTTL: s.life, Lanes: 2, MaxEvents: 64, Remembered: time.Hour}, hooks, &s.ends)
	s.all = append(s.all, w)
	return w
}

// end closes an aggregator, unless it was.
func (s *stage) end(w *worker) {
	if w.stop == nil {
		return
	}
	w.stop()
	err := w.Close(s.t.Context())
	if !w.Dead.Load() {
		require.NoError(s.t, err)
	}
	w.stop = nil
}

// do changes the world at one instant.
func (s *stage) do(step func()) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	step()
}

// log appends records as they are.
func (s *stage) log(partition int, rs ...store.Record) {
	s.do(func() { queue{&node{Node: &simtest.Node{}, world: s.world}}.land(partition, rs) })
}

// like returns the record of a like.
func like(item, user, at int64) store.Record {
	return record(likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(item)}, User: likes.UserID(user)}, Fixed: likes.Clock(at)})
}

func partitionOf(item int64) int {
	return shard.Partition(likes.Item{Type: 1, ID: likes.ItemID(item)}, partitions)
}

// until waits for a condition and returns how long that took.
func (s *stage) until(what string, ok func() bool) time.Duration {
	s.t.Helper()
	for began := time.Now(); ; <-time.After(5 * time.Millisecond) {
		s.Mu.Lock()
		held := ok()
		s.Mu.Unlock()
		if held {
			return time.Since(began)
		}
		require.Less(s.t, time.Since(began), time.Minute, what)
	}
}

func (s *stage) count(item int64) int64 {
	i := likes.Item{Type: 1, ID: likes.ItemID(item)}
	return s.dbs[s.slots.Database(i)].counts[store.Key{Counter: likes.Likes, Item: i}]
}

func TestPoisonIsSetAsideBeforeItIsPassedBy(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		s.start(tier3.AggregatorHooks{})
		p := partitionOf(1)
		other := like(1, 7, 9)
		beside := int64(2)
		for partitionOf(beside) != p {
			beside++
		}
		other.Key = tier3.AppendKey(nil, likes.Item{Type: 1, ID: likes.ItemID(beside)})
		clockless := like(1, 8, 0)
		elsewhere := int64(2)
		for partitionOf(elsewhere) == p {
			elsewhere++
		}
		s.log(p, like(1, 1, 1), store.Record{Key: []byte("?"), Value: []byte("{}")}, store.Record{Key: tier3.AppendKey(nil, likes.Item{Type: 1, ID: 1}), Value: []byte("[")},
			other, clockless, like(elsewhere, 1, 1), like(1, 2, 1))
		s.until("the good ones are applied", func() bool { return s.count(1) == 2 && s.dbs[0].shares[p].Next == 7 })
		require.Len(t, s.dead, 5)
		for i, r := range s.dead {
			require.Equal(t, fmt.Sprint(i+1), r.Headers["offset"])
			require.NotEmpty(t, r.Headers["reason"])
		}
		require.Zero(t, s.count(elsewhere))
	})
}

// TestPoisonWaitsForTheDeadLetters: a bad record blocks its partition until it is dead-lettered. Other partitions
// continue.
func TestPoisonWaitsForTheDeadLetters(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		s.start(tier3.AggregatorHooks{})
		p := partitionOf(1)
		elsewhere := int64(2)
		for partitionOf(elsewhere) == p {
			elsewhere++
		}
		s.do(func() { s.noLetters = true })
		s.log(p, store.Record{Key: []byte("?")}, like(1, 2, 1))
		s.log(1-p, like(elsewhere, 1, 1))
		s.until("others go on", func() bool { return s.count(elsewhere) == 1 })
		<-time.After(5 * time.Second)
		s.do(func() {
			require.Zero(t, s.dbs[0].shares[p].Next)
			s.noLetters = false
		})
		s.until("all is applied", func() bool { return s.count(1) == 1 })
		require.Len(t, s.dead, 1)
	})
}

// TestARefusedWindowIsDividedUntilTheCulpritIsFound and nothing else is set aside.
func TestARefusedWindowIsDividedUntilTheCulpritIsFound(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		s.do(func() {
			s.dbs[0].refuse = func(w store.Window) error {
				for _, x := range w.Writes {
					if x.Edge.User == 13 {
						return likes.Errorf(likes.ErrInvalid, "not 13")
					}
				}
				return nil
			}
		})
		var culprit store.Record
		for u := range int64(40) {
			r := like(1+u%4, 1+u, 1)
			if u == 12 {
				// Fields that aggregators discard must still reach the dead letter.
				m := parse(r)
				r.Value = logrecord.Append(nil, logrecord.Of(m, likes.EventID{1, 15: 13}, "post", 5))
				culprit = r
			}
			s.log(partitionOf(1+u%4), r)
		}
		s.start(tier3.AggregatorHooks{})
		s.until("the others are applied", func() bool { return s.count(1)+s.count(2)+s.count(3)+s.count(4) == 39 })
		s.until("the log is passed", func() bool {
			return s.dbs[0].shares[0].Next == int64(len(s.logs[0])) && s.dbs[0].shares[1].Next == int64(len(s.logs[1]))
		})
		require.Len(t, s.dead, 1)
		m := parse(s.dead[0])
		require.Equal(t, likes.UserID(13), m.Edge.User)
		require.Equal(t, string(culprit.Key), string(s.dead[0].Key))
		require.Equal(t, string(culprit.Value), string(s.dead[0].Value), "as the log has it")
	})
}

// TestAWindowThatLandsLateIsPublishedBeforeAHeartbeat: a late commit's counts must be published before the next heartbeat,
// even while further windows fail.
func TestAWindowThatLandsLateIsPublishedBeforeAHeartbeat(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		p := partitionOf(1)
		key := store.CacheKey{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}}
		s.start(tier3.AggregatorHooks{})
		s.until("it lives", func() bool { return !s.Redis.Heartbeats[[2]int{0, p}].At.IsZero() })
		var late *store.Window
		s.do(func() {
			s.Redis.Entries[key] = &simtest.CacheEntry{Value: &store.CacheValue{Epoch: 1}, Leases: map[store.LeaseID]int{}}
			s.dbs[0].refuse = func(w store.Window) error {
				if late == nil {
					late = &w
					return likes.Errorf(likes.ErrUncertain, "the connection was lost")
				}
				return likes.Errorf(likes.ErrOverloaded, "the database takes nothing")
			}
		})
		s.log(p, like(1, 1, 1))
		s.until("a window is given up", func() bool { return late != nil })
		<-time.After(100 * time.Millisecond) // the ledger is asked, and does not have it
		var landed time.Time
		s.do(func() {
			refuse := s.dbs[0].refuse
			s.dbs[0].refuse = nil
			_, err := ledger{&node{Node: &simtest.Node{}, world: s.world}, s.dbs[0]}.window(*late)
			require.NoError(t, err)
			s.dbs[0].refuse, landed = refuse, time.Now()
		})
		told := s.until("it is told", func() bool {
			known := s.Redis.Entries[key].Value.N == 1
			require.True(t, known || !s.Redis.Heartbeats[[2]int{0, p}].At.After(landed), "a heartbeat before the count")
			return known
		})
		require.Less(t, told, life, "the next lease says so")
		s.do(func() { s.dbs[0].refuse = nil })
		s.log(p, like(1, 2, 1))
		s.until("it goes on", func() bool { return s.count(1) == 2 && s.dbs[0].shares[p].Next == 2 })
	})
}

// TestBeatsSayHowFarTheLogIsApplied: a heartbeat reports the time of the oldest waiting record, or of the last poll if
// none waits.
func TestBeatsSayHowFarTheLogIsApplied(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		s.start(tier3.AggregatorHooks{})
		p := partitionOf(1)
		applied := func() time.Time { return s.Redis.Heartbeats[[2]int{0, p}].Applied }
		fresh := func() bool { return time.Since(applied()) < 1200*time.Millisecond }
		s.until("an idle one is at the end", fresh)
		<-time.After(10 * time.Second)
		s.do(func() {
			require.True(t, fresh())
			s.dbs[0].refuse = func(store.Window) error { return likes.Errorf(likes.ErrUnavailable, "not now") }
		})
		s.log(p, like(1, 1, 1))
		waits := time.Now()
		<-time.After(10 * time.Second)
		s.do(func() {
			require.Less(t, time.Since(s.Redis.Heartbeats[[2]int{0, p}].At), time.Second, "it lives")
			require.False(t, applied().After(waits))
			require.WithinDuration(t, waits, applied(), 100*time.Millisecond, "but for the clock's error")
			s.dbs[0].refuse = nil
		})
		s.until("it is at the end again", fresh)
		s.do(func() { require.EqualValues(t, 1, s.count(1)) })
	})
}

// TestBeatsDoNotBelieveTheClocksOfRecords that are ahead of the time.
func TestBeatsDoNotBelieveTheClocksOfRecords(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		s.start(tier3.AggregatorHooks{})
		p := partitionOf(1)
		ahead, never := like(1, 1, 1), like(1, 2, 1)
		ahead.Time, never.Time = time.Now().Add(time.Hour), time.Unix(-1, 0)
		s.log(p, ahead, never)
		s.until("they are applied", func() bool { return s.count(1) == 2 })
		<-time.After(3 * time.Second)
		s.do(func() {
			b := s.Redis.Heartbeats[[2]int{0, p}]
			require.False(t, b.Applied.After(time.Now()))
			require.WithinDuration(t, time.Now(), b.Applied, 1200*time.Millisecond)
		})
	})
}

// TestADatabaseThatLostCommitsIsCaughtUp also where nothing new comes.
func TestADatabaseThatLostCommitsIsCaughtUp(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		s.start(tier3.AggregatorHooks{})
		p := partitionOf(1)
		s.log(p, like(1, 1, 1), like(1, 2, 1))
		s.until("they are applied", func() bool { return s.count(1) == 2 && s.dbs[0].shares[p].Next == 2 })
		s.do(func() { // a replica without the last commits was promoted
			db := s.dbs[0]
			db.epoch = 2
			clear(db.edges)
			clear(db.counts)
			db.shares[p].Next = 0
		})
		s.until("they are applied again", func() bool { return s.count(1) == 2 && s.dbs[0].shares[p].Next == 2 })
		s.until("it says so", func() bool {
			b := s.Redis.Heartbeats[[2]int{0, p}]
			return b.Epoch == 2 && time.Since(b.Applied) < 1200*time.Millisecond
		})
	})
}

func TestExpiredRecordsArePassedByLoudly(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		p := partitionOf(1)
		s.log(p, like(1, 1, 1), like(1, 2, 1), like(1, 3, 1))
		s.do(func() { s.first[p] = 2 })
		var mu sync.Mutex
		var heard *store.OutOfLogError
		s.start(tier3.AggregatorHooks{OutOfLog: func(_ int, e *store.OutOfLogError) { mu.Lock(); heard = e; mu.Unlock() }})
		s.until("what is left is applied", func() bool { return s.count(1) == 1 && s.dbs[0].shares[p].Next == 3 })
		mu.Lock()
		defer mu.Unlock()
		require.Equal(t, int64(2), heard.First)
		require.Equal(t, int64(0), heard.From)
	})
}

// TestALogThatLostItsEndIsFollowedFromItsNewOne, under a new epoch.
func TestALogThatLostItsEndIsFollowedFromItsNewOne(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		p := partitionOf(1)
		w := s.start(tier3.AggregatorHooks{})
		s.log(p, like(1, 1, 1), like(1, 2, 1), like(1, 3, 1))
		s.until("they are applied", func() bool { return s.dbs[0].shares[p].Next == 3 })
		s.do(func() { s.logs[p] = s.logs[p][:1] })
		s.until("the ledger goes back", func() bool { return s.dbs[0].shares[p].Next == 1 })
		s.log(p, like(1, 4, 1))
		s.until("it goes on", func() bool { return s.count(1) == 4 && s.dbs[0].shares[p].Next == 2 })
		require.Equal(t, likes.Epoch(2), s.dbs[0].epoch)
		s.until("beats have the epoch", func() bool { return s.Redis.Heartbeats[[2]int{0, p}].Epoch == 2 })
		require.Zero(t, w.Behind()[0].Records)
	})
}

// TestNothingIsLostWhileADatabaseIsAway: readers stop, and the lag is reported.
func TestNothingIsLostWhileADatabaseIsAway(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		const n = 3000
		p := partitionOf(1)
		w := s.start(tier3.AggregatorHooks{})
		s.until("the partitions are held", func() bool { return w.Behind()[0].Held == partitions })
		s.do(func() { s.dbs[0].away = time.Now().Add(20 * time.Second) })
		for u := range int64(n) {
			s.log(p, like(1, 1+u, 1))
		}
		<-time.After(15 * time.Second)
		b := w.Behind()[0]
		require.Equal(t, int64(n), b.Records)
		require.Greater(t, b.Oldest, 14*time.Second)
		s.until("all is applied", func() bool { return s.count(1) == n })
		<-time.After(time.Second)
		require.Zero(t, w.Behind()[0].Records)
		require.Zero(t, w.Behind()[0].Oldest)
	})
}

// An aggregator shuts down cleanly while a database is down. Its leases there expire.
func TestAnAggregatorEndsWellWhileADatabaseIsAway(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		w := s.start(tier3.AggregatorHooks{})
		s.log(partitionOf(1), like(1, 1, 1))
		s.until("it works", func() bool { return s.count(1) == 1 })
		s.do(func() { s.dbs[0].away = time.Now().Add(time.Minute) })
		s.end(w)
	})
}

func TestALeavingHolderIsFollowedAtOnceAndADeadOneAfterItsLease(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		a, b := s.start(tier3.AggregatorHooks{}), s.start(tier3.AggregatorHooks{})
		s.until("both hold", func() bool { return s.holds(a) && s.holds(b) })
		s.end(a)
		s.log(0, like(itemIn(0), 1, 1))
		s.log(1, like(itemIn(1), 1, 1))
		took := s.until("the other applies all", func() bool { return s.count(itemIn(0))+s.count(itemIn(1)) == 2 })
		require.Less(t, took, life/4+100*time.Millisecond)
		c := s.start(tier3.AggregatorHooks{})
		s.until("both hold", func() bool { return s.holds(b) && s.holds(c) })
		b.Dead.Store(true)
		s.log(0, like(itemIn(0), 2, 1))
		s.log(1, like(itemIn(1), 2, 1))
		took = s.until("the successor applies all", func() bool { return s.count(itemIn(0))+s.count(itemIn(1)) == 4 })
		require.Less(t, took, life+life/4)
	})
}

// logGuard knows whether a process reaches the log.
type logGuard struct{ k *node }

func (g logGuard) Do(ctx context.Context, step func(context.Context) error) error { return step(ctx) }

func (g logGuard) Up() bool {
	g.k.Mu.Lock()
	defer g.k.Mu.Unlock()
	return !time.Now().Before(g.k.noLog)
}

// TestWhoDoesNotReachTheLogLeavesItToOthers: an aggregator that cannot reach the log gives up its partitions. If none
// can reach it, nothing moves.
func TestWhoDoesNotReachTheLogLeavesItToOthers(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		a, b := s.start(tier3.AggregatorHooks{}), s.start(tier3.AggregatorHooks{})
		s.until("both hold", func() bool { return s.holds(a) && s.holds(b) })
		cut := func(w *worker, d time.Duration) { s.do(func() { w.noLog = time.Now().Add(d) }) }
		cut(a, time.Hour)
		for p := range partitions {
			s.log(p, like(itemIn(p), 1, 1))
		}
		took := s.until("everything is counted", func() bool {
			return !slices.ContainsFunc(s.dbs[0].shares[:partitions], func(r ledgerRow) bool { return r.Next == 0 })
		})
		require.Less(t, took, 3*life)
		require.False(t, s.holds(a))
		cut(b, time.Hour)
		s.until("both hold", func() bool { return s.holds(a) && s.holds(b) })
		cut(a, 0)
		s.until("who reaches it has all", func() bool { return s.holds(a) && !s.holds(b) })
	})
}

// TestAWindowThatTakesTooLongIsTriedWithLess: a statement that the database ends for its time
// would take as long again.
func TestAWindowThatTakesTooLongIsTriedWithLess(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		s.do(func() {
			s.dbs[0].refuse = func(w store.Window) error {
				if len(w.Writes) > 8 {
					return likes.Errorf(likes.ErrUnavailable, "canceling statement due to statement timeout")
				}
				return nil
			}
		})
		const users = 60
		for user := range int64(users) {
			s.log(0, like(itemIn(0), 1+user, 1))
		}
		s.start(tier3.AggregatorHooks{})
		s.until("all are counted", func() bool { return s.count(itemIn(0)) == users })
	})
}

// TestLongLeasesSendHeartbeatsToo: heartbeats expire after two seconds, regardless of the lease TTL.
func TestLongLeasesSendHeartbeatsToo(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		s.life = 30 * time.Second
		a := s.start(tier3.AggregatorHooks{})
		s.until("it holds", func() bool { return s.holds(a) })
		<-time.After(time.Second)
		for range 600 {
			<-time.After(100 * time.Millisecond)
			s.do(func() {
				for p := range partitions + 1 {
					require.Less(t, time.Since(s.Redis.Heartbeats[[2]int{0, p}].At), 1200*time.Millisecond, "partition %d", p)
				}
			})
		}
	})
}

func TestDatabasesTakeTurnsToRenewTheirLeases(t *testing.T) {
	t.Parallel()
	const databases, every = 4, life / 4
	onStage(t, databases, func(s *stage) {
		var renewed [databases][]time.Time
		a := s.start(tier3.AggregatorHooks{Leased: func(database, _ int, _ error) {
			renewed[database] = append(renewed[database], time.Now())
		}})
		<-time.After(time.Minute)
		s.end(a)
		for database, times := range renewed {
			require.InDelta(t, int(time.Minute/every), len(times), 2)
			for i := 1; i < len(times); i++ {
				require.Less(t, times[i].Sub(times[i-1]), every+every/10, "no turn makes a lease wait")
			}
			ahead := renewed[0][100].Sub(times[100])
			require.InDelta(t, every*time.Duration(database)/databases, ahead, float64(every/10))
		}
	})
}

// holds says whether an aggregator holds something of the first database.
func (s *stage) holds(w *worker) bool {
	return slices.ContainsFunc(s.dbs[0].shares, func(r ledgerRow) bool { return r.member == w.Name })
}

func itemIn(partition int) int64 {
	for i := int64(1); ; i++ {
		if partitionOf(i) == partition {
			return i
		}
	}
}

// TestAnIdleAggregatorFallsToTheIdleRate: after one like it asks each backend as often as leases are renewed, however long it is idle.
func TestAnIdleAggregatorFallsToTheIdleRate(t *testing.T) {
	t.Parallel()
	tiertest.Case(t, 58)
	onStage(t, 1, func(s *stage) {
		s.start(tier3.AggregatorHooks{})
		s.log(partitionOf(1), like(1, 1, 1))
		s.until("it is counted", func() bool { return s.count(1) == 1 })
		<-time.After(5 * time.Second)
		s.Judge.Lock()
		clear(s.Calls)
		s.Judge.Unlock()
		<-time.After(10 * time.Minute)
		s.Judge.Lock()
		defer s.Judge.Unlock()
		const renewals = 600 * 4 / 2
		require.InDelta(t, renewals, s.Calls["lease"], 5)
		require.InDelta(t, 2*renewals, s.Calls["read"], 10, "the epoch, for the leases and for the dirty rows")
		require.InDelta(t, renewals, s.Calls["pass"], 5)
		require.InDelta(t, 3*renewals, s.Calls["beat"], 20, "each lane, and the dirty rows")
		require.LessOrEqual(t, s.Calls["fetch"], partitions*7000, "the log's own wait")
		require.InDelta(t, 2*renewals, s.Calls["bounds"], 10)
		for _, kind := range []string{"write", "put", "clean", "drop"} {
			require.Zero(t, s.Calls[kind], kind)
		}
	})
}

// TestALostLeaseEndsTheHeartbeats has the old holder reach only the cache, and its successor only the database.
// Readers must not trust the cache then.
func TestALostLeaseEndsTheHeartbeats(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		old, p := s.start(tier3.AggregatorHooks{}), partitionOf(1)
		s.log(p, like(1, 1, 1))
		s.until("it is counted and told", func() bool { return s.count(1) == 1 && !s.Redis.Heartbeats[[2]int{0, p}].At.IsZero() })
		s.do(func() {
			s.Redis.Entries[store.CacheKey{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}}] = &simtest.CacheEntry{Value: &store.CacheValue{Epoch: 1, Version: 1, N: 1}}
			old.island = time.Now().Add(time.Minute)
		})
		lost := time.Now()
		successor := s.start(tier3.AggregatorHooks{})
		s.until("the lease has ended", func() bool { return s.dbs[0].shares[p].member == successor.Name })
		s.do(func() { successor.Cut = time.Now().Add(10 * time.Second) })
		for u := range int64(20) {
			s.log(p, like(1, 2+u, 1)) // which the old one reads too
			<-time.After(200 * time.Millisecond)
		}
		s.until("the successor counts", func() bool { return s.count(1) == 21 })
		s.do(func() { require.False(t, s.Redis.Heartbeats[[2]int{0, p}].At.After(lost)) })
		s.until("the cache is told", func() bool { return s.Redis.Heartbeats[[2]int{0, p}].At.After(lost) })
		s.do(func() {
			require.Equal(t, int64(21), s.Redis.Entries[store.CacheKey{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}}].Value.N)
			old.island = time.Time{}
		})
		<-time.After(time.Second)
	})
}

func TestHeartbeatsOutlastSlowWindows(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		s.dbs[0].windowTime = 1200 * time.Millisecond
		s.start(tier3.AggregatorHooks{})
		s.until("it lives", func() bool { return !s.Redis.Heartbeats[[2]int{0, 0}].At.IsZero() })

		for user := range int64(200) {
			s.log(0, like(itemIn(0), 1+user, 1))
			<-time.After(100 * time.Millisecond)
			s.do(func() { require.Less(t, time.Since(s.Redis.Heartbeats[[2]int{0, 0}].At), 2*time.Second) })
		}
	})
}

// TestALateAnswerVouchesOnlyForTheTimeBeforeItsWindow: an aggregator that stalled after its commit cannot vouch for
// its successor's commits.
func TestALateAnswerVouchesOnlyForTheTimeBeforeItsWindow(t *testing.T) {
	t.Parallel()
	lateAnswer(t, intact)
	lateAnswer(t, noLease) // random runs hardly ever need this rule
}

func lateAnswer(t *testing.T, broken variant) {
	onStage(t, 1, func(s *stage) {
		s.life, s.broken = 500*time.Millisecond, broken
		old, p := s.start(tier3.AggregatorHooks{}), partitionOf(1)
		s.until("it lives", func() bool { return !s.Redis.Heartbeats[[2]int{0, p}].At.IsZero() })
		s.do(func() {
			s.Redis.Entries[store.CacheKey{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}}] = &simtest.CacheEntry{Value: &store.CacheValue{Epoch: 1}}
			old.Trap, old.Sleep = "write's answer", 1500*time.Millisecond
		})
		s.log(p, like(1, 1, 1))
		s.until("it sleeps", func() bool { return old.Trap == "" })
		fell := time.Now()
		successor := s.start(tier3.AggregatorHooks{})
		s.until("the lease has ended", func() bool { return s.dbs[0].shares[p].member == successor.Name })
		s.do(func() { successor.Cut = time.Now().Add(10 * time.Second) })
		s.log(p, like(1, 2, 1))
		s.until("the successor counts", func() bool { return s.count(1) == 2 })
		s.until("the old one tells of its own", func() bool {
			return s.Redis.Entries[store.CacheKey{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}}].Value.N == 1
		})
		<-time.After(time.Second)
		s.do(func() {
			require.Equal(t, broken == noLease, s.Redis.Heartbeats[[2]int{0, p}].At.After(fell))
			if broken == noLease {
				clear(s.Bad)
			}
		})
	})
}

// ofBoth returns an item of the first database and one of another, both of partition 0.
func (s *stage) ofBoth() (mine, others int64) {
	for i := int64(1); mine == 0 || others == 0; i++ {
		if item := (likes.Item{Type: 1, ID: likes.ItemID(i)}); partitionOf(i) == 0 && s.slots.Database(item) == 0 {
			mine = i
		} else if partitionOf(i) == 0 {
			others = i
		}
	}
	return mine, others
}

// TestEachDatabaseTakesItsOwnSlots and moves past the others' records, which it does not
// even look at.
func TestEachDatabaseTakesItsOwnSlots(t *testing.T) {
	t.Parallel()
	onStage(t, 2, func(s *stage) {
		mine, others := s.ofBoth()
		s.log(0, like(mine, 1, 1), like(others, 1, 1), like(others, 2, 1), store.Record{Key: like(others, 3, 1).Key, Value: []byte("?")})
		s.start(tier3.AggregatorHooks{})
		s.until("all is applied", func() bool { return s.count(mine) == 1 && s.count(others) == 2 })
		s.until("all is passed", func() bool { return s.dbs[0].shares[0].Next == 4 && s.dbs[1].shares[0].Next == 4 })
		require.Len(t, s.dbs[0].edges, 1)
		require.Len(t, s.dbs[1].edges, 2)
		require.Len(t, s.dead, 1)
	})
}

// TestChangesOutsideTheLogEmptyTheirCells, and not others, before the beat says so.
func TestChangesOutsideTheLogEmptyTheirCells(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		s.start(tier3.AggregatorHooks{})
		edge := likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}, User: 5}
		counter, other := store.CacheKey{Counter: likes.Likes, Item: edge.Item}, store.CacheKey{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 2}}
		s.do(func() {
			for _, in := range []map[store.CacheKey]*simtest.CacheEntry{s.Redis.Entries, s.Redis.Recents} {
				for _, k := range []store.CacheKey{counter, other, edge} {
					in[k] = &simtest.CacheEntry{Value: &store.CacheValue{Epoch: 1}}
				}
			}
			s.dbs[0].dirty.Rows = append(s.dbs[0].dirty.Rows, s.dbs[0].dirty.Next(edge))
		})
		began := time.Now()
		s.until("the row is gone", func() bool { return len(s.dbs[0].dirty.Rows) == 0 })
		s.until("it is told", func() bool { return s.Redis.Heartbeats[[2]int{0, partitions}].At.After(began) })
		s.do(func() {
			require.NotContains(t, s.Redis.Entries, counter)
			require.Contains(t, s.Redis.Entries, other)
			require.NotContains(t, s.Redis.Recents, edge)
		})
	})
}

// TestTooManyUnpublishedRaiseTheEpoch: the ledger's rows stay small, and stale cache entries are not served.
func TestTooManyUnpublishedRaiseTheEpoch(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		w := s.start(tier3.AggregatorHooks{})
		s.do(func() {
			w.Cut = time.Now().Add(10 * time.Minute)
			s.Redis.Entries[store.CacheKey{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}}] = &simtest.CacheEntry{Value: &store.CacheValue{Epoch: 1, N: 77}}
		})
		items := 0
		for i := int64(1); items < 3000; i++ {
			if partitionOf(i) == 0 {
				s.log(0, like(i, 1, 1))
				items++
			}
		}
		s.until("all is applied", func() bool { return len(s.dbs[0].counts) == 3000 && s.dbs[0].shares[0].Next == 3000 })
		s.do(func() {
			require.Greater(t, s.dbs[0].epoch, likes.Epoch(1))
			require.Less(t, len(s.dbs[0].shares[0].Unpublished), 1024+64+1)
			require.Empty(t, s.Redis.Heartbeats)
			w.Cut = time.Time{}
		})
		s.until("the next beat has the epoch", func() bool { return s.Redis.Heartbeats[[2]int{0, 0}].Epoch == s.dbs[0].epoch })
	})
}

func TestAggregatorConfig_OutOfRange(t *testing.T) {
	t.Parallel()
	good := tier3.AggregatorConfig{Member: "a", LeaseTTL: life, Lanes: 1, MaxEvents: 1, Remembered: 1}
	require.NoError(t, good.Check())
	for _, change := range []func(*tier3.AggregatorConfig){
		func(c *tier3.AggregatorConfig) { c.Member = "" }, func(c *tier3.AggregatorConfig) { c.LeaseTTL = 0 },
		func(c *tier3.AggregatorConfig) { c.Lanes = 0 }, func(c *tier3.AggregatorConfig) { c.MaxEvents = 0 }, func(c *tier3.AggregatorConfig) { c.Remembered = 0 },
	} {
		c := good
		change(&c)
		require.ErrorIs(t, c.Check(), likes.ErrInvalid)
	}
}

// placed is a database's copy of the map of slots, as old as it says.
type placed struct {
	m  store.SlotMap
	at time.Time
}

func (p *placed) SlotMap(context.Context) (store.SlotMap, likes.Epoch, error) {
	m := p.m
	m.Age = time.Since(p.at)
	return m, 1, nil
}

func (p *placed) PlaceSlots(context.Context, store.Placing) (store.Placed, error) {
	return store.Placed{}, errors.New("nobody places")
}

// TestFrozenSlotsStandStill: a freeze pauses only the slots' partitions, and expires if the mover dies.
func TestFrozenSlotsStandStill(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		p := partitionOf(1)
		other := int64(2)
		for partitionOf(other) == p {
			other++
		}
		frozen := &placed{m: store.SlotMap{Version: 2}, at: time.Now()}
		for slot := p; slot < shard.Slots; slot += partitions {
			frozen.m.States[slot] = store.SlotFrozen
		}
		s.maps = []store.SlotMaps{frozen}
		s.log(p, like(1, 1, 1))
		s.log(partitionOf(other), like(other, 1, 1))
		s.start(tier3.AggregatorHooks{})
		s.until("the others are applied", func() bool { return s.count(other) == 1 })
		<-time.After(store.FreezeTTL - 5*time.Second)
		s.do(func() {
			require.Zero(t, s.count(1))
			require.Zero(t, s.dbs[0].shares[p].Next, "the offset is the label of its counts")
		})
		s.until("it goes on", func() bool { return s.count(1) == 1 })
		require.GreaterOrEqual(t, time.Since(frozen.at), store.FreezeTTL)
	})
}

// TestAFreezeFromTheFutureHasEnded: otherwise, setting the database's clock back would prolong a dead mover's freeze.
func TestAFreezeFromTheFutureHasEnded(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		frozen := &placed{m: store.SlotMap{Version: 2}, at: time.Now().Add(5 * time.Minute)}
		for slot := range frozen.m.States {
			frozen.m.States[slot] = store.SlotFrozen
		}
		s.maps = []store.SlotMaps{frozen}
		s.log(partitionOf(1), like(1, 1, 1))
		s.start(tier3.AggregatorHooks{})
		s.until("it goes on", func() bool { return s.count(1) == 1 })
	})
}

// TestWhatFollowsALostEndIsApplied: after the log is truncated, new records reuse applied offsets, and spools resend
// applied operations.
func TestWhatFollowsALostEndIsApplied(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		p := partitionOf(1)
		s.start(tier3.AggregatorHooks{})
		s.log(p, like(1, 1, 1), like(1, 2, 1), like(1, 3, 1), like(1, 4, 1), like(1, 5, 1))
		s.until("they are applied", func() bool { return s.dbs[0].shares[p].Next == 5 })
		views := likes.Edge{Counter: likes.Views, Item: likes.Item{Type: 1, ID: 1}}
		s.do(func() { // and all of this is there before the aggregator looks again
			s.logs[p] = s.logs[p][:1]
			queue{&node{Node: &simtest.Node{}, world: s.world}}.land(p, []store.Record{
				record(likes.Mutation{Op: likes.Add, Edge: views, Event: likes.EventID{1}}), like(1, 6, 1), like(1, 5, 1),
			})
		})
		s.until("the new ones are applied", func() bool {
			return s.count(1) == 6 && s.dbs[0].counts[store.Key{Counter: views.Counter, Item: views.Item}] == 1
		})
	})
}

// TestADeadLetterIsItsOwn: the letter must be copied, because an abandoned append may still be sending while the read
// buffer is reused.
func TestADeadLetterIsItsOwn(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		s.slow = new([]store.Record)
		p := partitionOf(1)
		s.start(tier3.AggregatorHooks{})
		s.log(p, store.Record{Key: []byte("?"), Value: []byte("poison")}, like(1, 1, 1))
		s.until("it is passed by", func() bool { return s.count(1) == 1 })
		s.do(func() {
			copy(s.logs[p][0].Value, "others")
			require.Equal(t, "poison", string((*s.slow)[0].Value))
		})
	})
}

// TestWhatReplacedALostEndIsApplied checks that records replacing a lost tail are applied, even if the log has
// regained its old length.
func TestWhatReplacedALostEndIsApplied(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		p := partitionOf(1)
		w := s.start(tier3.AggregatorHooks{})
		s.log(p, like(1, 1, 1), like(1, 2, 1), like(1, 3, 1))
		s.until("they are applied", func() bool { return s.dbs[0].shares[p].Next == 3 })
		s.end(w)
		s.do(func() { s.logs[p] = s.logs[p][:1] })
		s.log(p, like(1, 4, 1), like(1, 5, 1), like(1, 6, 1))
		var told atomic.Int64
		s.start(tier3.AggregatorHooks{OutOfLog: func(int, *store.OutOfLogError) { told.Add(1) }})
		s.until("the new ones are applied", func() bool { return s.count(1) == 6 })
		require.EqualValues(t, 1, told.Load())
		s.start(tier3.AggregatorHooks{OutOfLog: func(int, *store.OutOfLogError) { told.Add(1) }})
		<-time.After(10 * time.Second)
		require.EqualValues(t, 1, told.Load())
		require.Equal(t, likes.Epoch(2), s.dbs[0].epoch)
	})
}

// TestWhatReplacedALostEndIsFoundBehindOthersRecords checks that a lost tail is detected even behind records that all
// belong to another database.
func TestWhatReplacedALostEndIsFoundBehindOthersRecords(t *testing.T) {
	t.Parallel()
	onStage(t, 2, func(s *stage) {
		mine, others := s.ofBoth()
		w := s.start(tier3.AggregatorHooks{})
		for user := range int64(800) {
			s.log(0, like(others, 1+user, 1))
		}
		s.log(0, like(mine, 1, 1))
		s.until("they are applied", func() bool { return s.dbs[0].shares[0].Next == 801 && s.dbs[1].shares[0].Next == 801 })
		s.end(w)
		s.do(func() { s.logs[0] = s.logs[0][:1] })
		s.log(0, like(mine, 2, 1))
		for user := range int64(600) {
			s.log(0, like(others, 1001+user, 1))
		}
		s.start(tier3.AggregatorHooks{})
		s.until("the new one is applied", func() bool { return s.count(mine) == 2 })
	})
}

// TestForgottenEventsAreNotLost: an aggregator that starts does not count them again.
func TestForgottenEventsAreNotLost(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		p, key := partitionOf(1), store.Key{Counter: likes.Views, Item: likes.Item{Type: 1, ID: 1}}
		w := s.start(tier3.AggregatorHooks{})
		s.log(p, like(1, 1, 1), record(likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: key.Counter, Item: key.Item}, Event: likes.EventID{1}}))
		s.until("it is counted", func() bool { return s.dbs[0].counts[key] == 1 })
		s.end(w)
		<-time.After(time.Hour)
		s.do(func() { // and an edge is gone
			clear(s.dbs[0].events)
			clear(s.dbs[0].edges)
		})
		s.start(tier3.AggregatorHooks{})
		<-time.After(10 * time.Second)
		s.do(func() { require.EqualValues(t, 1, s.dbs[0].counts[key]) })
	})
}

// TestALogThatLosesBothEnds: records expire during the search for the truncation point.
func TestALogThatLosesBothEnds(t *testing.T) {
	t.Parallel()
	onStage(t, 1, func(s *stage) {
		p := partitionOf(1)
		s.start(tier3.AggregatorHooks{OutOfLog: func(int, *store.OutOfLogError) { s.do(func() { s.first[p] = 1 }) }})
		s.log(p, like(1, 1, 1), like(1, 2, 1), like(1, 3, 1))
		s.until("they are applied", func() bool { return s.dbs[0].shares[p].Next == 3 })
		s.do(func() {
			s.logs[p] = s.logs[p][:1]
			queue{&node{Node: &simtest.Node{}, world: s.world}}.land(p, []store.Record{like(1, 4, 1)})
		})
		s.until("the new one is applied", func() bool { return s.count(1) == 4 })
	})
}

func TestWindowsGrowWithTheLoadAndKeepUp(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ perTick, mostWindows int64 }{{5, 30}, {300, 150}} {
		onStage(t, 1, func(s *stage) {
			var windows atomic.Int64
			s.fetchMore = 1000
			k := s.node("worker", 1, 0)
			hooks := tier3.AggregatorHooks{Window: func(int, tier3.WindowStats, time.Duration, error) { windows.Add(1) }}
			cfg := tier3.AggregatorConfig{Member: k.Name, LeaseTTL: life, Lanes: 1, MaxEvents: 4096, Remembered: time.Hour}
			s.all = append(s.all, start(s.t, k, cfg, hooks, &s.ends))
			<-time.After(time.Second)
			var sent, backlog int64
			for range 200 {
				rs := make([]store.Record, c.perTick)
				for i := range rs {
					sent++
					rs[i] = like(1, sent, 1)
				}
				s.log(partitionOf(1), rs...)
				<-time.After(10 * time.Millisecond)
				s.do(func() { backlog = max(backlog, sent-s.count(1)) })
			}
			s.until("all are counted", func() bool { return s.count(1) == sent })
			require.Less(s.t, backlog, int64(2500), "a window does not wait once the partition is full")
			require.LessOrEqual(s.t, windows.Load(), c.mostWindows)
		})
	}
}
