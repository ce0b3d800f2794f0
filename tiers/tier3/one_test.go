package tier3_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/batch"
	"likectl/pkg/base/breaker"
	"likectl/pkg/base/clock"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/testcontainers/support/simtest"
	"likectl/tiers/tier3"
)

// bench is one instance on a world without faults, and without an aggregator: the tests
// say when the log is applied.
type bench struct {
	*node
	*tier3.Service
	clock *clock.Clock
	spool *simtest.Spool
	log   *stubbornLog
	t     *testing.T
}

// stubbornLog fails as often as it is told to, before or after the append.
type stubbornLog struct {
	queue
	mu     sync.Mutex
	fail   int
	with   error
	landed bool // although it fails
	// most is how many records of a partition it takes at once; 0: any number.
	most int
	// of injects a fault per partition. It may be nil.
	of func(partition int) error
}

func (l *stubbornLog) set(fail int, with error, landed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fail, l.with, l.landed = fail, with, landed
}

func (l *stubbornLog) Append(ctx context.Context, parts []store.Part) {
	l.mu.Lock()
	fail, with, landed, most, of := l.fail > 0, l.with, l.landed, l.most, l.of
	l.fail--
	l.mu.Unlock()
	if most > 0 || of != nil {
		for i := range parts {
			switch {
			case of != nil && of(parts[i].Partition) != nil:
				parts[i].Err = of(parts[i].Partition)
			case most > 0 && len(parts[i].Records) > most:
				parts[i].Err = likes.Errorf(likes.ErrInvalid, "%d records at once", len(parts[i].Records))
			default:
				l.queue.Append(ctx, parts[i:i+1])
			}
		}
		return
	}
	if !fail || landed {
		l.queue.Append(ctx, parts)
	}
	for i := range parts {
		if fail {
			parts[i].First, parts[i].Err = 0, with
		}
	}
}

var small = tier3.Config{
	Read:          batch.Config{Lanes: 1, MaxBatch: 64, MaxQueue: 1024, FlushTimeout: 5 * time.Second},
	Append:        batch.Config{Lanes: 1, MaxBatch: 64, MaxQueue: 1024, FlushTimeout: 5 * time.Second},
	LocalCounters: 1000, LocalBytes: 1 << 20,
}

func onBench(t *testing.T, spools bool, do func(t *testing.T, b *bench), changes ...func(*tier3.Backends, *tier3.Own)) {
	t.Helper()
	simtest.Bubble(t, func(t *testing.T) {
		w := newWorld(1, "none", intact, 1)
		k := w.node("api", 0, 0)
		b := &bench{node: k, clock: clock.New(5), log: &stubbornLog{queue: queue{k}}, t: t}
		back := tier3.Backends{
			Slots: w.slots, Topic: "likes", Log: b.log, Cache: simtest.SharedCache{Node: k.Node}, Recents: simtest.Recents{Node: k.Node}, Heartbeats: heartbeats{k}, Clock: b.clock,
			Databases: []tier3.Database{{Store: ledger{k, w.dbs[0]}, Sets: ledger{k, w.dbs[0]}}}, SetCache: simtest.Sets{Node: k.Node}, CacheBreaker: breaker.Trusted{}, LogBreaker: breaker.Trusted{},
		}
		own := tier3.Own{}
		for _, change := range changes {
			change(&back, &own)
		}
		if spools {
			b.spool = &simtest.Spool{}
			b.spool.Use(k.Node)
			own.Spool = b.spool
		}
		var err error
		b.Service, err = tier3.Start(back, own, tier3Contract, small, tier3.Hooks{})
		require.NoError(t, err)
		require.NoError(t, b.clock.Measure(t.Context(), ledger{k, w.dbs[0]}.Now))
		do(t, b)
		require.NoError(t, b.Close(t.Context()))
	})
}

// edgeOf is a user's like of an item.
func edgeOf(item likes.ItemID, user likes.UserID) likes.Edge {
	return likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: item}, User: user}
}

func (b *bench) try(ctx context.Context, op likes.Op, e likes.Edge) likes.Result {
	return b.Apply(ctx, []likes.Mutation{{Op: op, Edge: e}})[0]
}

func (b *bench) do(op likes.Op, e likes.Edge) likes.Result {
	b.t.Helper()
	r := b.try(b.t.Context(), op, e)
	require.NoError(b.t, r.Err)
	return r
}

// store gives the database an edge, as an import would.
func (b *bench) store(e likes.Edge, r likes.Register) {
	b.Mu.Lock()
	defer b.Mu.Unlock()
	db := b.dbs[0]
	db.counts[store.Key{Counter: e.Counter, Item: e.Item}] += simtest.Bit(r.Liked) - simtest.Bit(db.edges[e].Liked)
	db.edges[e] = r
}

// apply applies the log to the database.
func (b *bench) apply() {
	b.Mu.Lock()
	defer b.Mu.Unlock()
	db := b.dbs[0]
	for p := range partitions {
		for _, rec := range b.logs[p][db.shares[p].Next:] {
			if m := parse(rec); m.Op != likes.Add {
				was := db.edges[m.Edge]
				r, _ := was.Replay(m.Op == likes.Set, m.Fixed, m.LikedAt)
				db.edges[m.Edge] = r
				db.counts[store.Key{Counter: m.Edge.Counter, Item: m.Edge.Item}] += simtest.Bit(r.Liked) - simtest.Bit(was.Liked)
			}
		}
		db.shares[p].Next = int64(len(b.logs[p]))
	}
}

// erase has the database refuse a user, of whom it has nothing any more.
func (b *bench) erase(u likes.UserID) {
	b.Mu.Lock()
	defer b.Mu.Unlock()
	db := b.dbs[0]
	db.erased = append(db.erased, u)
	for e := range db.edges {
		if e.User == u {
			delete(db.edges, e)
		}
	}
}

// away keeps everybody from the database for a while, 0 for no longer.
func (b *bench) databaseAway(d time.Duration) {
	b.Mu.Lock()
	defer b.Mu.Unlock()
	b.dbs[0].away = time.Now().Add(d)
}

// tell sends heartbeats for a fully applied log until the instance has seen them.
func (b *bench) tell() { b.tellApplied(time.Now()) }

// tellApplied is like tell, for a log applied up to the given time.
func (b *bench) tellApplied(applied time.Time) { b.tellAt(time.Now(), applied) }

// tellAt is tellApplied at an instant.
func (b *bench) tellAt(at, applied time.Time) {
	b.Mu.Lock()
	for p := range partitions + 1 {
		b.Redis.Heartbeats[[2]int{0, p}] = store.Heartbeat{Partition: p, At: at, Epoch: b.dbs[0].epoch, Applied: applied, SetRun: 1}
	}
	b.Mu.Unlock()
	<-time.After(300 * time.Millisecond)
}

// cell puts a count into the cache.
func (b *bench) cell(item likes.Item, v store.CacheValue) {
	b.Mu.Lock()
	defer b.Mu.Unlock()
	b.Redis.Entries[store.CacheKey{Counter: likes.Likes, Item: item}] = &simtest.CacheEntry{Value: &v, ID: b.Redis.ID, Leases: map[store.LeaseID]int{}}
}

// recent notes an edge as recent.
func (b *bench) recent(e likes.Edge, c likes.Clock, n int64) {
	b.Mu.Lock()
	defer b.Mu.Unlock()
	b.Redis.Recents[e] = &simtest.CacheEntry{Value: &store.CacheValue{Version: int64(c), N: n}, ID: b.Redis.ID, Leases: map[store.LeaseID]int{}}
}

func (b *bench) count(item likes.Item, seen ...likes.Version) likes.Count {
	return b.Counts(b.t.Context(), likes.Likes, []likes.Item{item}, seen)[0]
}

func (b *bench) has(e likes.Edge, seen ...likes.Version) likes.Membership {
	return b.Has(b.t.Context(), e.Counter, e.User, []likes.Item{e.Item}, seen)[0]
}

// records are what the log has in an item's partition.
func (b *bench) records(item likes.Item) (all []likes.Mutation) {
	b.Mu.Lock()
	defer b.Mu.Unlock()
	for _, rec := range b.logs[shard.Partition(item, partitions)] {
		all = append(all, parse(rec))
	}
	return all
}
