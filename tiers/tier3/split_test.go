package tier3_test

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/tier3"
	"likectl/tiers/tier4"
	"likectl/tiers/tier4/bloomfilter"
)

// Tier 4 in the same world: the real split ledger over simulated halves. The simulated database
// still applies each window's records to edges of its own, as the truth that reads are judged by.

// TestSplitSimulation is TestSimulation at tier 4, where the fault "repair" promotes or folds a
// counter, and "away" and "lost" also hit Cassandra.
func TestSplitSimulation(t *testing.T) {
	simtest.Run[variant](simulatedSplit).All(t, []faults{
		"none", "crash", "zombie", "produce", "away", "lost", "repair", "failover+zombie", "cut+crash", "away+zombie", "lost+crash", "repair+evict+stall", "repair+cut+crash", "all",
		"clicks+zombie", "clicks+failover", "clicks+all", "repair+delay", "node+repair", "node+leader+all",
		"rollback", "rollback+crash", "rollback+zombie+lost", "rollback+repair+stall", "rollback+all", "burst+all",
	}, 10)
}

func TestSplitRulesAreNeeded(t *testing.T) {
	t.Parallel()
	simtest.Run[variant](simulatedSplit).EveryRuleIsNeeded(t, 6000, []simtest.Rule[variant]{
		{Rule: writeFirst, With: "lost+crash", Seed: 7},
		{Rule: skipRedo, With: "lost+crash"},
		{Rule: filterTorn, With: "failover"},
		{Rule: noSetLease, With: "stall", Seed: 1186},
		{Rule: missedDrop, With: "cut", Seed: 5},
		{Rule: noStatement, With: "clicks+failover"},
		{Rule: lateRecents, With: "clicks+zombie"},
		{Rule: lateLimit, With: "clicks"},
		{Rule: votesApart, With: "clicks"},
		{Rule: shortTTL, With: "clicks+zombie"},
		{Rule: shardValue, With: "repair", Seed: 3},
		{Rule: noRecount, With: "rollback"},
		{Rule: keptProgress, With: "rollback"},
		{Rule: anyGeneration, With: "rollback+zombie+lost", Seed: 527},
	})
}

// TestOneSplitRun is TestOneRun at tier 4.
func TestOneSplitRun(t *testing.T) { simtest.Run[variant](simulatedSplit).One(t) }

func simulatedSplit(t *testing.T, seed uint64, f faults, broken variant) *simtest.World {
	return simulate(t, seed, f, broken, 4).World
}

const (
	writeFirst variant = "Cassandra is written before the commit"
	skipRedo   variant = "nobody reads the redo record"
)

// split holds a world's extra state at tier 4.
type split struct {
	cassandra *database                        // only its edges, and whether it is down
	arrays    map[string][][]store.FilterBlock // of blockCache
	readDelay atomic.Int64                     // of Cassandra, in nanoseconds
	readOnly  atomic.Bool                      // Cassandra fails every write
	mu        sync.Mutex
	ledgers   []*tier4.Ledger
}

func (w *world) splitUp() {
	w.split = &split{arrays: map[string][][]store.FilterBlock{}, cassandra: &database{edges: map[likes.Edge]likes.Register{}}}
	for _, db := range w.dbs {
		db.rows = map[store.Key]store.Counted{}
	}
}

func (s *split) close(ctx context.Context) {
	if s != nil {
		for _, l := range s.ledgers {
			_ = l.Close(ctx)
		}
	}
}

func (w *world) layout() shard.Layout {
	if w.split == nil {
		return shard.Layout{Partitions: partitions}
	}
	return shard.Layout{Partitions: partitions, Stripes: partitions}
}

// cluster returns a database as a process sees it.
func (k *node) cluster(db *database) tier3.Database {
	guard := &simtest.Breaker{Limit: 2 * time.Second}
	if k.split == nil {
		return tier3.Database{Store: ledger{k, db}, Sets: k.setSource(db), Breaker: guard}
	}
	counts := countLedger{ledger: ledger{k, db}}
	l := tier4.NewLedger(counts, tier4.LedgerConfig{
		Recounts: counts,
		Topic:    "likes", Layout: k.layout(), Registers: registers{node: k}, Breaker: &simtest.Breaker{Limit: 2 * time.Second},
		Filter: bloomfilter.New(db.n, bloomfilter.Config{Layout: k.layout(), Log: queue{k}, Cache: blockCache{k}}),
	})
	k.split.mu.Lock()
	defer k.split.mu.Unlock()
	k.split.ledgers = append(k.split.ledgers, l)
	return tier3.Database{Store: l, EdgeStore: l, Sets: l, Breaker: tier4.DatabaseBreaker{Breaker: guard}}
}

// registers is Cassandra: each register is written by itself, and may land late.
type registers struct {
	store.Registers
	*node
}

func (r registers) Get(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	if d := r.split.readDelay.Load(); d > 0 {
		<-time.After(time.Duration(d))
	}
	return r.step(ctx, r.split.cassandra, "read", func() error {
		for i, e := range edges {
			out[i] = r.split.cassandra.edges[e]
		}
		return nil
	})
}

func (r registers) GetOfUser(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error {
	edges := make([]likes.Edge, len(items))
	for i, item := range items {
		edges[i] = likes.Edge{Counter: c, Item: item, User: user}
	}
	return r.Get(ctx, edges, out)
}

func (r registers) ByItem(ctx context.Context, k store.Key, _ likes.UserID, _ int) (found []store.SlotEdge, more bool, err error) {
	err = r.step(ctx, r.split.cassandra, "read", func() error {
		for e, register := range r.split.cassandra.edges {
			if store.KeyOf(e) == k {
				found = append(found, store.SlotEdge{Edge: e, Register: register})
			}
		}
		return nil
	})
	slices.SortFunc(found, func(a, b store.SlotEdge) int { return int(a.User - b.User) })
	return found, false, err
}

func (r registers) Put(ctx context.Context, rs []store.SlotEdge, _ ...likes.Register) error {
	if r.split.readOnly.Load() {
		return simtest.Down("Cassandra")
	}
	for _, e := range rs {
		if err := r.step(ctx, r.split.cassandra, "write", func() error { r.split.cassandra.replay(e.Write()); return nil }); err != nil {
			return err
		}
	}
	return nil
}

func (db *database) replay(w store.Write) (applied bool) {
	now, applied := w.Over(db.edges[w.Edge], true)
	db.edges[w.Edge] = now
	return applied
}

// countLedger is the database of tier 4.
type countLedger struct {
	store.CountLedger
	ledger
}

// writesOf returns a window's edge writes for one database.
func (l countLedger) writesOf(w store.Window) (ws []store.Write) {
	for _, a := range w.Advances {
		for _, r := range l.logs[a.Partition][a.From:a.To] {
			if m := parse(r); m.Op != likes.Add && l.slots.Database(m.Edge.Item) == l.n {
				ws = append(ws, store.Write{Edge: m.Edge, Liked: m.Op == likes.Set, Clock: m.Fixed, LikedAt: m.LikedAt})
			}
		}
	}
	return ws
}

func (l countLedger) CommitCounts(ctx context.Context, w store.CountWindow) (store.Committed, error) {
	w.Advances, w.Adds = slices.Clone(w.Advances), slices.Clone(w.Adds) // it may land later
	for i := range w.Advances {
		w.Advances[i].Unpublished = slices.Clone(w.Advances[i].Unpublished)
	}
	if l.broken == writeFirst {
		l.Mu.Lock()
		for _, x := range l.writesOf(w.Window) {
			l.split.cassandra.replay(x)
		}
		l.Mu.Unlock()
	}
	var done store.Committed
	err := l.step(ctx, l.database, "write", func() (err error) {
		done, err = l.countWindow(w)
		return err
	})
	if err != nil {
		return store.Committed{}, err
	}
	return done, nil
}

// countWindow is the transaction.
func (l countLedger) countWindow(w store.CountWindow) (store.Committed, error) {
	if l.pauses > 0 {
		return store.Committed{}, likes.ErrOverloaded
	}
	if err := l.fence(w.Window); err != nil {
		return store.Committed{}, err
	}
	_ = l.advance(w.Window)
	for i, a := range w.Advances {
		l.redo[a.Partition] = w.Redo[i]
	}
	for _, x := range l.writesOf(w.Window) {
		if l.replay(x) {
			l.written(x.Edge)
		}
	}
	deltas, moved := slices.Clone(w.Deltas), map[store.Key]int64{}
	for _, a := range w.Adds {
		if !l.events[a.Event] {
			l.events[a.Event], deltas = true, append(deltas, store.Delta{Key: a.Key, N: 1})
		}
	}
	for _, d := range deltas {
		if l.counts[d.Key] += d.N; store.Sharded(l.rows[d.Key].Version) {
			d.Key = d.Shard(d.Stripe)
		}
		moved[d.Key] += d.N
	}
	done := store.Committed{Epoch: l.epoch}
	for _, k := range slices.SortedFunc(maps.Keys(moved), store.Key.Compare) {
		l.rows[k] = store.Counted{Key: k, N: l.rows[k].N + moved[k], Version: l.rows[k].Version + 1}
		done.Changed = append(done.Changed, l.rows[k])
	}
	for _, d := range deltas {
		l.counted(d.Key)
	}
	l.Say("%s commits in database %d: %v, changed %v", l.Name, l.n, spans(w.Advances), done.Changed)
	return done, nil
}

// sum reads a shard, or a counter over all its rows.
func (db *database) sum(k store.Key) store.Counted {
	c := db.rows[k]
	c.Key = k
	if _, stripe := k.Whole(); stripe < 0 && store.Sharded(c.Version) {
		for stripe := range partitions {
			c.N += db.rows[k.Shard(stripe)].N
			c.Version += db.rows[k.Shard(stripe)].Version - db.rows[k].Version
		}
	}
	return c
}

func (l countLedger) ReadCounts(ctx context.Context, q store.CountQuery) (store.CountSnapshot, error) {
	snap := q.NewSnapshot()
	err := l.step(ctx, l.database, "read", func() error {
		snap.Epoch = l.epoch
		for i, k := range q.Keys {
			snap.Counts[i] = l.sum(k)
		}
		for i, p := range q.Partitions {
			if snap.Next[i] = l.shares[p].Next; q.Redo && l.broken != skipRedo {
				snap.Redo[i] = l.redo[p]
			}
		}
		if l.broken == noStatement && len(q.Keys) > 0 && len(q.Users) > 0 {
			clear(snap.Next)
		}
		return nil
	})
	return snap, err
}

func (l countLedger) ClearRedo(ctx context.Context, _ string, s store.PartitionLease) error {
	return l.step(ctx, l.database, "clean", func() error {
		if r := l.shares[s.Partition]; r.Epoch == s.Epoch && r.Next == s.Next {
			l.redo[s.Partition] = nil
		}
		return nil
	})
}

// reshape promotes a counter, or folds it.
func (r *run) reshape() {
	k := store.Key{Counter: likes.Likes, Item: r.items[r.rng.IntN(len(r.items))]}
	db := r.dbs[r.slots.Database(k.Item)]
	generation := store.Generation(db.sum(k).Version) + 1
	db.rewrite(k, generation)
	r.Say("item %d has generation %d", k.Item.ID, generation)
}

func (db *database) rewrite(k store.Key, generation int64) {
	row := store.Counted{N: db.counts[k], Version: store.FirstVersion(generation)}
	for stripe := range partitions {
		if delete(db.rows, k.Shard(stripe)); store.Sharded(row.Version) {
			db.rows[k.Shard(stripe)], row.N = row, 0
		}
	}
	db.rows[k] = row
	db.dirty.Rows = append(db.dirty.Rows, db.dirty.Next(store.CacheKey{Counter: k.Counter, Item: k.Item}))
	db.counted(k)
}

// cachedRight says whether a cache entry may be there at rest. A shard of another generation may,
// since nobody reads it.
func (db *database) cachedRight(k store.Key, v store.CacheValue) bool {
	if db.rows == nil {
		return v.N == db.counts[k]
	}
	_, stripe := k.Whole()
	same := store.Generation(v.Version) == store.Generation(db.rows[k].Version)
	return same && v.N == db.rows[k].N || !same && stripe >= 0
}

func (r *run) splitAtRest(truth map[likes.Edge]likes.Register) {
	if r.split == nil {
		return
	}
	if !maps.EqualFunc(truth, r.split.cassandra.edges, func(a, b likes.Register) bool { return a.Liked == b.Liked && a.Clock == b.Clock }) {
		r.Wrong("Cassandra does not have the newest of the log")
	}
	for _, db := range r.dbs {
		if r.broken != skipRedo && slices.ContainsFunc(db.redo[:], func(b []byte) bool { return len(b) > 0 }) {
			r.Wrong("a redo record is left")
		}
	}
}

// judgeStripedAge checks that a count without unlikes includes, for each stripe, all likes acknowledged before its
// reported time.
func (r *run) judgeStripedAge(key store.Key, c likes.Count) {
	if !r.only {
		return
	}
	known := counted{edges: map[likes.Edge]likes.Register{}, events: map[likes.EventID]bool{}}
	for _, log := range r.logs {
		for _, rec := range log[:r.acknowledgedBefore(log, key, c.AsOf)] {
			if m := parse(rec); m.Edge.Item == key.Item && m.Edge.Counter == key.Counter {
				known.add(m)
			}
		}
	}
	if c.N < known.n {
		r.Wrong("a count misses what was acknowledged before the instant that it is as of")
	}
}
