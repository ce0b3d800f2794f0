package tier2_test

import (
	"context"
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/batch"
	"likectl/pkg/base/clock"
	"likectl/pkg/likes"
	"likectl/pkg/serving/writepath"
	"likectl/pkg/store"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers"
	"likectl/tiers/tier2"
)

const (
	simInstances = 3
	// rest is the time after the last fault by which all reads must be exact. It covers the dirty row scans and the
	// in-process cache, but not Redis's TTLs.
	rest = 8 * time.Second
)

// run is one simulated run of three instances.
type run struct {
	*world
	rng   *rand.Rand
	nodes [simInstances]*instance
	lives [simInstances]int
	spool [simInstances]simtest.Spool
	items []likes.Item
	users []likes.UserID
	calls sync.WaitGroup
	// follows are the clocks of processes.
	follows sync.WaitGroup
	near    time.Duration // in-process cache TTL
	busy    bool          // as in tier2.Timing
	watched bool          // counts are kept until they change, and sets survive writes
	saved   *world        // of the primary, to which a promotion goes back
	oldest  time.Duration // how long ago a count that was answered had ceased to be the truth

	queues simtest.Queues
}

// instance is a process: what it sees, and the service under test.
type instance struct {
	*node
	service *tier2.Service
	back    time.Time // when a dead one starts again
	stop    context.CancelFunc
}

// close ends a process' goroutines.
func (k *instance) close(t *testing.T) {
	k.stop()
	require.NoError(t, k.service.Close(t.Context()))
}

func simulate(t *testing.T, seed uint64, f faults, broken variant) *run {
	r := &run{rng: rand.New(rand.NewPCG(seed, 99)), near: time.Second, busy: broken == intact && seed%4 >= 2 || broken == noSetLease || broken == missedDrop}
	r.watched = broken == intact && seed%5 > 0 || slices.Contains([]variant{unannounced, noGaps, youngLog}, broken)
	if seed%2 == 0 {
		r.near = 1 // otherwise it would hide errors in Redis for a second
	}
	n := 1 + r.rng.IntN(2)
	for i := range n {
		r.items = append(r.items, likes.Item{Type: 1, ID: likes.ItemID(i + 1)})
	}
	for i := range n + 1 {
		r.users = append(r.users, likes.UserID(i+1))
	}
	simtest.Bubble(t, func(t *testing.T) {
		r.world = newWorld(seed, f, broken)
		for n := range r.nodes {
			r.boot(t, n)
		}
		if r.On("long") {
			r.storeOldLikes()
			<-time.After(rest) // the sets of a new cache take no fingerprints
		}
		if r.On("bursts") {
			r.bursts(t)
		} else {
			for range 10 + r.rng.IntN(40) {
				r.turn(t)
			}
		}
		r.calls.Wait()
		r.settle(t)
		r.atRest(t.Context())
		for _, k := range r.nodes {
			k.close(t)
		}
		r.follows.Wait()
		<-time.After(time.Minute) // a shared read that its callers have abandoned may still be stalled
	})
	return r
}

// storeOldLikes leaves each user's first like in the cache too, where it outlasts a promotion of the primary.
func (r *run) storeOldLikes() {
	r.Mu.Lock()
	defer r.Mu.Unlock()
	for _, user := range r.users {
		for n, e := range simtest.OldLikes(user) {
			r.edges[e] = likes.Register{Liked: true, Clock: 1}
			if n == 0 {
				stored := r.hold(e)
				cell := r.At(r.Redis, r.Redis.Entries, e)
				cell.Value = &stored
				cell.ID = r.Redis.ID
			}
		}
	}
}

func (r *run) boot(t *testing.T, n int) {
	r.lives[n]++
	k := r.node(n, r.lives[n])
	d := tier2.Deps{
		Primary: primary{k}, Cache: simtest.SharedCache{Node: k.Node}, Clock: clock.New(uint16(n)),
		PrimaryBreaker: &simtest.Breaker{Limit: 2 * time.Second}, CacheBreaker: &simtest.Breaker{Limit: time.Minute},
	}
	if r.busy {
		d.SetSource, d.SetCache = primary{k}, simtest.Sets{Node: k.Node, NoLease: r.broken == noSetLease, NoConfirm: r.broken == missedDrop}
	}
	if r.watched {
		d.SetSource, d.SetCache = primary{k}, simtest.NotedSets{Sets: simtest.Sets{Node: k.Node}}
		d.Cache = simtest.Watched{SharedCache: simtest.SharedCache{Node: k.Node}, NoConfirm: r.broken == unannounced, NoGaps: r.broken == noGaps, NoWait: r.broken == youngLog}
	}
	if r.On("bursts") {
		d.SetSource, d.SetCache, d.Cache = primary{k}, simtest.NotedSets{Sets: simtest.Sets{Node: k.Node}}, k.valuesCache()
	}
	if r.On("long") {
		d.SetSource = simtest.Histories{SetSource: primary{k}}
		d.SetCache = simtest.NotedSets{Sets: simtest.Sets{Node: k.Node}}
	}
	if r.On("away") {
		r.spool[n].Use(k.Node)
		d.Spool = &r.spool[n]
	}
	b := batch.Config{Lanes: 2, MaxBatch: 8, MaxQueue: 100, FlushTimeout: 4 * time.Second}
	cfg := tier2.Config{
		Writes:        writepath.Config{Issue: b, Replay: b, Tally: b, Retention: 24 * time.Hour},
		LocalCounters: 1000, LocalBytes: 1 << 20,
	}
	cfg.Writes.Issue.Lanes = 4
	cfg.Writes.Width = k.Width(cfg.Writes.Issue.Lanes)
	if r.On("bursts") && r.Seed%4 < 2 {
		cfg.LocalCounters, cfg.LocalItems = 1, 1000 // an item's counts evict each other, and only its record keeps both
	}
	timing := r.broken.timing(r.near)
	timing.Busy = r.busy || r.On("long")
	s, err := tier2.StartTimed(d, tiers.Tier2(), cfg, tier2.Hooks{}, timing)
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	r.nodes[n] = &instance{node: k, service: s, stop: stop}
	r.follows.Go(func() { d.Clock.Follow(ctx, primary{k}.Now, 10*time.Second, func(error) {}) })
}

// turn starts one call, and now and then one fault.
func (r *run) turn(t *testing.T) {
	simtest.Gap(r.rng)
	if r.On("queues") {
		r.clickInQueues(t.Context())
	}
	r.reboot(t, false)
	if r.rng.IntN(2) == 0 {
		r.fault(t)
	}
	k := r.nodes[r.rng.IntN(simInstances)]
	if k.Dead.Load() {
		return
	}
	e := likes.Edge{Counter: likes.Likes, User: r.users[r.rng.IntN(len(r.users))], Item: r.items[r.rng.IntN(len(r.items))]}
	if r.On("long") {
		r.calls.Go(func() { r.JudgeOldLikes(t.Context(), k.service, e.User) })
	}
	switch x := r.rng.IntN(20); {
	case x < 10:
		r.write(t.Context(), k, likes.Mutation{Op: likes.Set + likes.Op(r.rng.IntN(2)), Edge: e})
	case x < 12:
		m := likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: e.Item}}
		binary.BigEndian.PutUint64(m.Event[:], r.rng.Uint64())
		r.write(t.Context(), k, m)
	default:
		r.read(t.Context(), k, e, x%2 == 0)
	}
}

// reboot starts the processes whose time has come.
func (r *run) reboot(t *testing.T, all bool) {
	for n, k := range r.nodes {
		if k.Dead.Load() && (all || time.Now().After(k.back)) {
			r.boot(t, n)
		}
	}
}

// fault injects one of the run's faults at a random moment.
func (r *run) fault(t *testing.T) {
	kind := r.Pick(r.rng, "crash", "cut", "evict", "flush", "failover", "split", "pgloss", "away")
	if kind == "" {
		return
	}
	n := r.rng.IntN(simInstances)
	k, span := r.nodes[n], time.Duration(r.rng.Int64N(int64(6*time.Second)))
	if kind == "crash" && !k.Dead.Load() {
		k.Dead.Store(true)
		k.back = time.Now().Add(50*time.Millisecond + span/3)
		r.calls.Go(func() { k.close(t) })
	}
	r.Mu.Lock()
	defer r.Mu.Unlock()
	now := time.Now()
	switch kind {
	case "cut":
		k.Cut = now.Add(span)
	case "evict":
		simtest.Evict(r.Redis.Entries, r.rng.IntN)
	case "flush":
		clear(r.Redis.Entries)
		r.Redis.Log = nil
	case "failover", "split":
		if r.rng.IntN(2) == 0 {
			r.Copy = r.Redis.Clone()
			return
		}
		r.failover(kind == "split")
	case "pgloss":
		r.loseCommits()
	case "away":
		if k.away = now.Add(span); r.rng.IntN(2) == 0 {
			r.away = now.Add(span)
		}
	}
}

// failover brings an older copy back. After a split each client stays with the old master
// for up to a second.
func (r *run) failover(split bool) {
	var nodes []*simtest.Node
	for _, k := range r.nodes {
		nodes = append(nodes, k.Node)
	}
	r.Failover(nodes, func() time.Duration {
		if !split {
			return 0
		}
		return time.Duration(r.rng.Int64N(int64(time.Second)))
	})
}

// loseCommits keeps a copy of the primary, or goes back to it as a replica does that
// is promoted without the last commits.
func (r *run) loseCommits() {
	if r.saved == nil || r.rng.IntN(3) == 0 {
		r.saved = &world{edges: maps.Clone(r.edges), counts: maps.Clone(r.counts), events: maps.Clone(r.events)}
		r.saved.dirty.Rows = slices.Clone(r.dirty.Rows)
		return
	}
	r.lost = true
	if r.broken != noEpoch {
		r.epoch++
	}
	r.edges, r.counts = maps.Clone(r.saved.edges), maps.Clone(r.saved.counts)
	r.events, r.dirty.Rows = maps.Clone(r.saved.events), slices.Clone(r.saved.dirty.Rows)
	for _, c := range []likes.Counter{likes.Likes, likes.Views} {
		for _, item := range r.items {
			key := store.Key{Counter: c, Item: item}
			if n, ok := r.counts[key]; ok {
				n.Version.Epoch = r.epoch
				r.counts[key] = n
			}
			r.history(key, likes.Edge{})
		}
	}
	for _, e := range slices.SortedFunc(maps.Keys(r.states), likes.Edge.Compare) {
		r.history(store.Key{Counter: e.Counter, Item: e.Item}, e)
	}
}

// settle ends all faults and lets the instances find out.
func (r *run) settle(t *testing.T) {
	r.reboot(t, true)
	r.Mu.Lock()
	r.Calm, r.away = true, time.Time{}
	for _, k := range r.nodes {
		k.Cut, k.away = time.Time{}, time.Time{}
	}
	r.Mu.Unlock()
	<-time.After(rest)
}
