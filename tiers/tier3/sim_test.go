package tier3_test

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/clock"
	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/tier3"
)

const (
	simInstances, simAggregators = 2, 2
	// rest is how long after the last fault everything has to be right.
	rest = 8 * time.Second
	life = 2 * time.Second
)

// run is one simulated run.
type run struct {
	*world
	rng   *rand.Rand
	apis  [simInstances]*instance
	aggs  [simAggregators]*worker
	lives int
	spool [simInstances]simtest.Spool
	items []likes.Item
	users []likes.UserID
	only  bool // no unlikes
	// calmness is the number of turns between faults. If faults are too frequent, too little succeeds to expose bugs.
	calmness int
	calls    sync.WaitGroup
	ends     sync.WaitGroup // background work
	near     time.Duration  // in-process cache TTL

	imported []likes.Mutation
	clickers likes.UserID

	queues simtest.Queues
}

// instance is a process of the role api.
type instance struct {
	*node
	service *tier3.Service
	clock   *clock.Clock
	back    time.Time // when a dead one starts again
	last    map[store.Key]simtest.State
	stop    context.CancelFunc
}

// worker is a process of the role aggregator.
type worker struct {
	*node
	*tier3.Aggregator
	back time.Time
	stop context.CancelFunc
}

func newRun(seed uint64) *run {
	r := &run{
		near: nearFresh,
		rng:  rand.New(rand.NewPCG(seed, 99)), only: seed%3 == 1, calmness: 2 + 8*int(seed%2),
	}
	n := 1 + r.rng.IntN(2)
	for i := range n + 1 {
		r.items = append(r.items, likes.Item{Type: 1, ID: likes.ItemID(i + 1)})
	}
	users := n + 1
	if r.only {
		users = 12 // or all likes are there soon, and nothing changes
	}
	for i := range users {
		r.users = append(r.users, likes.UserID(i+1))
	}
	return r
}

func simulate(t *testing.T, seed uint64, f faults, broken variant, tier int) *run {
	r := newRun(seed)
	simtest.Bubble(t, func(t *testing.T) {
		r.world = newWorld(seed, f, broken, 1+r.rng.IntN(2))
		r.sets = slices.Contains([]variant{noSetLease, missedDrop, oneSetRun, unannounced, noGaps, shardValue}, broken) ||
			slices.Contains(nodeVariants, broken) || broken == intact && (seed%4 >= 2 || r.On("delay") || r.On("node") || r.On("leader") || r.On("long")) || r.On("burst")
		r.Without.Youth = (r.On("clicks") || r.On("long")) && !r.On("failover") // a new cache is quick to forget
		if r.On("long") {
			r.storeOldLikes()
		}
		if tier == 4 {
			r.splitUp()
		}
		for n := range r.apis {
			r.boot(t, n)
		}
		for n := range r.aggs {
			r.hire(t, n)
		}
		<-time.After(time.Duration(r.calmness) * 100 * time.Millisecond)
		if r.On("burst") {
			<-time.After(rest) // a burst meets caches that are in use
		}
		for range 10 + r.rng.IntN(40) {
			r.turn(t)
		}
		r.calls.Wait()
		r.settle(t)
		r.atRest()
		r.answersAtRest(t.Context())
		for _, k := range r.apis {
			k.quit(t.Context())
		}
		for _, a := range r.aggs {
			r.fire(t, a)
		}
		r.ends.Wait()
		r.split.close(t.Context())
	})
	return r
}

// boot starts a process of the role api.
func (r *run) boot(t *testing.T, n int) {
	r.lives++
	k := r.node("api", n, r.lives)
	c := clock.New(uint16(n)) //nolint:gosec // a few
	ctx, stop := context.WithCancel(t.Context())
	r.ends.Go(func() { k.followClock(ctx, c) })
	r.Mu.Lock()
	defer r.Mu.Unlock()
	r.apis[n] = &instance{node: k, clock: c, service: startReal(t, k, c, &r.spool[n]), last: map[store.Key]simtest.State{}, stop: stop}
}

// followClock reads the reference clock rarely, so that errors are large. A failed first reading is repeated as soon as
// in the product.
func (k *node) followClock(ctx context.Context, c *clock.Clock) {
	now := ledger{k, k.dbs[0]}.Now
	c.Follow(ctx, now, 10*time.Second, func(error) {
		for _, known := c.Bound(); !known && retry.Sleep(ctx, 2*time.Second) == nil; {
			known = c.Measure(ctx, now) == nil
		}
	})
}

// quit ends a process of the role api.
func (k *instance) quit(ctx context.Context) {
	k.stop()
	_ = k.service.Close(ctx)
}

// hire starts a process of the role aggregator.
func (r *run) hire(t *testing.T, n int) {
	r.lives++
	k := r.node("worker", n, r.lives)
	cfg := tier3.AggregatorConfig{Member: k.Name, LeaseTTL: life, Lanes: []int{1, 8}[r.Seed%2], MaxEvents: 1 + r.rng.IntN(8), Remembered: time.Hour}
	if r.On("burst") {
		cfg.MaxEvents = 4096
	}
	r.aggs[n] = start(t, k, cfg, tier3.AggregatorHooks{Window: r.judgeWindow}, &r.ends)
}

// start starts an aggregator on a simulated node.
func start(t *testing.T, k *node, cfg tier3.AggregatorConfig, hooks tier3.AggregatorHooks, ends *sync.WaitGroup) *worker {
	c := clock.New(uint16(100 + k.N)) //nolint:gosec // a few
	b := tier3.Backends{
		Slots: k.slots, Topic: "likes", Stripes: k.layout().Stripes, Log: queue{k}, Cache: k.countCache(), Recents: simtest.Recents{Node: k.Node}, Heartbeats: heartbeats{k}, Clock: c,
		CacheBreaker: &simtest.Breaker{Limit: time.Minute}, LogBreaker: k.ofLog, SetCache: k.setCache(), Standby: k.standby.Load, Stored: k.shorten,
		SetSlot: k.setSlot, Brokers: queue{k},
	}
	for _, db := range k.dbs {
		of := k.cluster(db)
		of.OutdateCache = ledger{k, db}.outdateCache
		of.Width = k.Width(cfg.Lanes)
		if k.maps != nil {
			of.Slots = k.maps[db.n]
		}
		b.Databases = append(b.Databases, of)
	}
	omit := k.broken.omit()
	omit.FewEvents = true // most simulated rounds are small
	a, err := tier3.StartAggregatorWithout(b, letters{queue{k}}, cfg, hooks, omit)
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	ends.Go(func() { k.followClock(ctx, c) })
	ends.Go(func() { k.buildFilters(ctx, b.Databases) })
	if k.On("rollback") {
		ends.Go(func() { k.runRecounters(ctx, b.Databases) })
	}
	return &worker{node: k, Aggregator: a, stop: stop}
}

// fire ends a process: its calls fail already if it is dead.
func (r *run) fire(t *testing.T, w *worker) {
	w.stop()
	if err := w.Close(t.Context()); err != nil && !w.Dead.Load() && r.Calm {
		r.Wrong("an aggregator does not close: " + err.Error())
	}
}

func record(m likes.Mutation) store.Record {
	return store.Record{Key: tier3.AppendKey(nil, m.Edge.Item), Value: tier3.AppendEvent(nil, m)}
}

// turn starts one call, and now and then one fault.
func (r *run) turn(t *testing.T) {
	simtest.Gap(r.rng)
	if r.On("queues") {
		r.clickInQueues(t.Context())
	}
	r.reboot(t, false)
	if r.rng.IntN(r.calmness) == 0 {
		r.fault(t)
	}
	if r.On("clicks") {
		r.click(t.Context())
	}
	if r.On("burst") {
		r.burst(t.Context())
	}
	k := r.apis[r.rng.IntN(simInstances)]
	e := likes.Edge{Counter: likes.Likes, User: r.users[r.rng.IntN(len(r.users))], Item: r.items[r.rng.IntN(len(r.items))]}
	x, set := r.rng.IntN(20), r.rng.IntN(2) == 0
	if k.Dead.Load() {
		return
	}
	if r.On("long") {
		r.calls.Go(func() { r.JudgeOldLikes(t.Context(), k.service, e.User) })
	}
	switch {
	case x < 9:
		op := likes.Set
		if !set && !r.only {
			op = likes.Clear
		}
		r.write(t.Context(), k, likes.Mutation{Op: op, Edge: e})
	case x < 11:
		m := likes.Mutation{Op: likes.Add, Edge: likes.Edge{Counter: likes.Views, Item: e.Item}}
		binary.BigEndian.PutUint64(m.Event[:], r.rng.Uint64())
		r.write(t.Context(), k, m)
	default:
		r.read(t.Context(), k, e, x%2 == 0)
	}
}

// write starts a write, which often the same user follows up at once, on any instance.
func (r *run) write(ctx context.Context, k *instance, m likes.Mutation) {
	type next struct {
		on  int
		op  likes.Op
		gap time.Duration
	}
	var chain []next
	for m.Op != likes.Add && len(chain) < 3 && r.rng.IntN(5) < 2 {
		n := next{r.rng.IntN(simInstances), likes.Set + likes.Op(r.rng.IntN(2)), time.Duration(r.rng.Int64N(int64(20 * time.Millisecond)))}
		if r.only {
			n.op = likes.Set
		}
		chain = append(chain, n)
	}
	r.calls.Go(func() {
		acked := r.apply(ctx, k, m)
		for _, n := range chain {
			if !acked {
				return
			}
			<-time.After(n.gap)
			m.Op = n.op
			r.Mu.Lock()
			k := r.apis[n.on]
			r.Mu.Unlock()
			acked = r.apply(ctx, k, m)
		}
	})
}

// apply performs a write, judges its end, and says whether it was acknowledged.
func (r *run) apply(ctx context.Context, k *instance, m likes.Mutation) bool {
	o, began := r.Begin(m), time.Now().Truncate(time.Microsecond)
	res := k.service.Apply(ctx, []likes.Mutation{m})[0]
	r.Mu.Lock()
	defer r.Mu.Unlock()
	acked := res.Err == nil && !k.Dead.Load()
	r.Say("%s acknowledges %v %v of user %d item %d: %+v", k.Name, acked, m.Op, m.Edge.User, m.Edge.Item.ID, res)
	if acked && m.Op != likes.Add && res.Version.Clock.Time().Before(began) {
		r.Wrong("a clock is earlier than its call") // it would lose to what was acknowledged just before
	}
	if c := res.Count; acked && c.Source != 0 {
		r.judgeOwn(r.dbs[r.slots.Database(m.Edge.Item)], store.Key{Counter: m.Edge.Counter, Item: m.Edge.Item},
			store.CacheValue{Epoch: c.Version.Epoch, Version: c.Version.N, N: c.N}, o, "a reply")
	}
	r.End(o, acked, res)
	return acked
}

// read starts a read of the count or the state of an edge, half of the time with the
// token of an acknowledged operation, and judges the answer.
func (r *run) read(ctx context.Context, k *instance, e likes.Edge, has bool) {
	tok := r.Token(r.rng, has)
	var seen []likes.Version
	if tok != nil {
		e, seen = tok.Edge, []likes.Version{tok.Version}
	}
	if e.User%2 == 0 {
		ctx = likes.Lenient(ctx)
	}
	again := tok != nil && r.rng.IntN(2) == 0 // and once more without the token
	r.calls.Go(func() {
		t0 := time.Now()
		if has {
			m := k.service.Has(ctx, e.Counter, e.User, []likes.Item{e.Item}, seen)[0]
			if !k.Dead.Load() {
				r.judgeHas(e, m, tok, t0)
			}
			return
		}
		c := k.service.Counts(ctx, e.Counter, []likes.Item{e.Item}, seen)[0]
		if !k.Dead.Load() {
			r.judgeCount(k, store.Key{Counter: e.Counter, Item: e.Item}, c, tok, t0)
		}
		if again {
			t0, c = time.Now(), k.service.Counts(ctx, e.Counter, []likes.Item{e.Item}, nil)[0]
			if !k.Dead.Load() {
				r.judgeCount(k, store.Key{Counter: e.Counter, Item: e.Item}, c, nil, t0)
			}
		}
	})
}

// reboot starts the processes whose time has come.
func (r *run) reboot(t *testing.T, all bool) {
	for n, k := range r.apis {
		if k.Dead.Load() && (all || time.Now().After(k.back)) {
			r.boot(t, n)
		}
	}
	for n, k := range r.aggs {
		if k.Dead.Load() && (all || time.Now().After(k.back)) {
			r.hire(t, n)
		}
	}
}

// fault injects one of the run's faults at a random moment.
func (r *run) fault(t *testing.T) {
	kind := r.Pick(r.rng, "crash", "zombie", "spool", "evict", "flush", "failover", "cut", "away", "repair", "node", "leader", "rollback")
	if kind == "" {
		return
	}
	span := time.Duration(r.rng.Int64N(int64(7 * time.Second)))
	if kind == "crash" {
		r.crash(t, span/5)
		return
	}
	r.Mu.Lock()
	defer r.Mu.Unlock()
	r.Say("fault: %s %v", kind, span)
	now, agg, api := time.Now(), r.aggs[r.rng.IntN(simAggregators)], r.apis[r.rng.IntN(simInstances)]
	switch kind {
	case "zombie":
		kinds := []string{"put", "put", "write", "write's answer", "lease", "read", "beat", "drop"}
		agg.Trap, agg.Sleep = kinds[r.rng.IntN(len(kinds))], span
	case "spool":
		if api.noLog = now.Add(span / 2); r.rng.IntN(3) == 0 {
			r.quiet = now.Add(span / 2)
		}
	case "evict":
		of := r.Redis.Entries
		if r.rng.IntN(3) == 0 {
			of = r.Redis.Recents
		}
		simtest.Evict(of, r.rng.IntN)
	case "flush":
		id := r.Redis.ID
		*r.Redis = *simtest.NewMaster()
		r.Redis.ID = id
	case "failover":
		if r.rng.IntN(2) == 0 {
			r.Copy = r.Redis.Clone()
			return
		}
		r.Failover(nil, nil)
	case "cut":
		agg.Cut = now.Add(span)
		if r.rng.IntN(3) == 0 {
			api.Cut = now.Add(span)
		}
	case "node", "leader":
		r.cutNodeOff(kind, now.Add(2*span))
	case "rollback":
		r.rollBack(r.dbs[r.rng.IntN(len(r.dbs))])
	case "away":
		if r.split != nil && r.rng.IntN(2) == 0 {
			r.split.cassandra.away = now.Add(span)
			return
		}
		if r.rng.IntN(2) == 0 {
			agg.island = now.Add(span)
			return
		}
		r.dbs[r.rng.IntN(len(r.dbs))].away = now.Add(span)
	case "repair":
		if r.split != nil {
			r.reshape()
			return
		}
		r.importOne()
	}
}

// cutNodeOff takes one of the cache's nodes or a leader away from most processes.
func (r *run) cutNodeOff(kind string, until time.Time) {
	for _, k := range r.nodes() {
		switch {
		case r.rng.IntN(3) == 0:
		case kind == "node":
			k.NodeCut = until
		default:
			k.noLeader = until
		}
	}
}

// crash ends a process between two of its steps.
func (r *run) crash(t *testing.T, span time.Duration) {
	if n := r.rng.IntN(simInstances + simAggregators); n < simInstances {
		if k := r.apis[n]; !k.Dead.Load() {
			k.Dead.Store(true)
			k.back = time.Now().Add(50*time.Millisecond + span)
			r.Say("CRASH of %s", k.Name)
			r.ends.Go(func() { k.quit(t.Context()) })
		}
	} else if w := r.aggs[n-simInstances]; !w.Dead.Load() {
		w.Dead.Store(true)
		w.back = time.Now().Add(50*time.Millisecond + span)
		r.Say("CRASH of %s", w.Name)
		r.ends.Go(func() { r.fire(t, w) })
	}
}

// importOne changes an edge and its count outside the log, as a transaction does that
// leaves a dirty row.
func (r *run) importOne() {
	item := r.items[r.rng.IntN(len(r.items))]
	m := likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: item, User: likes.UserID(1000 + len(r.imported))}, Fixed: likes.ClockAt(time.Now(), 9)}
	r.imported = append(r.imported, m)
	db, key := r.dbs[r.slots.Database(item)], store.Key{Counter: likes.Likes, Item: item}
	db.edges[m.Edge] = likes.Register{Liked: true, Clock: m.Fixed}
	db.counts[key]++
	db.dirty.Rows = append(db.dirty.Rows, db.dirty.Next(m.Edge))
	db.written(m.Edge)
	db.counted(key)
	r.Say("an import changes the count of item %d to %d in database %d", item.ID, db.counts[key], db.n)
}

// settle ends all faults and lets the processes find out.
func (r *run) settle(t *testing.T) {
	r.reboot(t, true)
	r.Mu.Lock()
	r.Calm, r.quiet = true, time.Time{}
	if r.split != nil {
		r.split.cassandra.away = time.Time{}
	}
	for _, db := range r.dbs {
		db.away = time.Time{}
	}
	for _, k := range r.nodes() {
		k.Cut, k.noLog, k.Asleep, k.island, k.Trap = time.Time{}, time.Time{}, time.Time{}, time.Time{}, ""
		k.NodeCut, k.noLeader = time.Time{}, time.Time{}
	}
	wait := max(rest, max(time.Until(r.Awake), 0)+rest/2) // a stalled call cannot be woken
	if r.On("rollback") {
		wait += recountRest
	}
	r.Mu.Unlock()
	r.Say("calm")
	if r.On("burst") {
		r.awaitBacklog()
	}
	<-time.After(wait)
}

func (r *run) nodes() (all []*node) {
	for _, k := range r.apis {
		all = append(all, k.node)
	}
	for _, k := range r.aggs {
		all = append(all, k.node)
	}
	return all
}

func simulated(t *testing.T, seed uint64, f faults, broken variant) *simtest.World {
	return simulate(t, seed, f, broken, 3).World
}

// TestOneRun repeats the run of LIKECTL_SEED under LIKECTL_FAULTS and prints its steps.
func TestOneRun(t *testing.T) { simtest.Run[variant](simulated).One(t) }

// TestSimulation injects faults at random steps and expects no violations. LIKECTL_RUNS adds runs of each kind.
func TestSimulation(t *testing.T) {
	simtest.Run[variant](simulated).All(t, slices.Concat(allFaults, longFaults, burstFaults), 8)
}

func parse(r store.Record) likes.Mutation {
	m, err := tier3.ParseEvent(r.Value)
	if err != nil {
		panic(err)
	}
	return m
}
