package tier3_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/testcontainers/support/simtest"
)

type faults = simtest.Faults

// allFaults lists each fault alone, in revealing combinations, and all together: crash: a process ends between any two
// of its calls; stall: it stands still; zombie: an aggregator stands still for longer than its lease and goes on;
// produce: an append gives an error although it happened, happens later, or twice; spool: the log is away; evict,
// flush, failover: the cache forgets; cut: a process does not reach the cache; away: nobody, or one aggregator,
// reaches a database; lost: answers of databases and of the cache are lost; repair: a count is set right; delay: an
// announcement fails, and arrives seconds later; full: it loses its values; old: some processes know no values;
// node: some processes do not reach one of the cache's nodes; leader: nor the leader of one partition.
var allFaults = []faults{
	"none", "crash", "stall", "zombie", "produce", "spool", "evict", "flush", "failover", "cut", "away", "lost", "repair",
	"cut+crash", "cut+away", "zombie+evict+stall", "crash+failover", "spool+flush", "away+zombie", "lost+crash", "repair+evict+stall", "all",
	"clicks+zombie", "clicks+all", "repair+delay+full", "node", "node+crash+lost", "leader+zombie", "node+leader+all",
}

// partitions is how many the simulated log has; the pseudo partition of the dirty rows
// follows them.
const partitions = 2

// together are the kinds of the fault "all".
var together = []string{"crash", "stall", "zombie", "produce", "spool", "evict", "flush", "failover", "cut", "away", "lost", "repair"}

// world is what the processes share: databases, a log and a cache, and what is
// remembered to judge the answers.
type world struct {
	*simtest.World
	broken variant
	split  *split // nil: tier 3
	sets   bool   // has_liked reads users' sets
	// fetchMore is how many more records a fetch may return.
	fetchMore int

	slots     shard.Map
	maps      []store.SlotMaps // of the databases; nil: slots never move
	dbs       []*database
	logs      [partitions][]store.Record
	first     [partitions]int64 // earlier records have expired
	dead      []store.Record    // dead letters
	quiet     time.Time         // until then nobody reaches the log
	noLetters bool              // the dead-letter topic is unreachable
	slow      *[]store.Record   // what its first append is still sending; nil: nothing

	standby atomic.Bool // another tier serves
}

// database is one of the databases with a ledger.
type database struct {
	n       int
	edges   map[likes.Edge]likes.Register
	counts  map[store.Key]int64
	events  map[likes.EventID]bool
	shares  []ledgerRow
	members map[string]time.Time
	blind   map[string]bool // members that do not reach the log
	dirty   simtest.DirtyRows
	epoch   likes.Epoch
	away    time.Time // until then nobody reaches it
	erased  []likes.UserID
	rows    map[store.Key]store.Counted // at tier 4, by shard
	redo    [partitions][]byte
	refuse  func(store.Window) error
	// windowTime is how long a commit takes.
	windowTime time.Duration
	// timesOutAt, if not 0, is the number of edges from which a read fails.
	timesOutAt int
	statements int

	restarts
	standby *database
	pauses  int // no window commits while it is positive

	truth  map[store.Key][]simtest.State
	states map[likes.Edge][]simtest.State
}

// ledgerRow is the row of a partition.
type ledgerRow struct {
	store.PartitionLease
	member string
	until  time.Time
}

func newWorld(seed uint64, f faults, broken variant, databases int) *world {
	w := &world{World: simtest.NewWorld(seed, f, together...), broken: broken}
	w.Without.Mark = broken == blind
	w.slots, _ = shard.Even(databases)
	for n := range databases {
		db := &database{
			n: n, epoch: 1, edges: map[likes.Edge]likes.Register{}, counts: map[store.Key]int64{}, events: map[likes.EventID]bool{},
			members: map[string]time.Time{}, blind: map[string]bool{}, truth: map[store.Key][]simtest.State{}, states: map[likes.Edge][]simtest.State{},
		}
		for p := range partitions + 1 {
			db.shares = append(db.shares, ledgerRow{PartitionLease: store.PartitionLease{Partition: p}})
		}
		w.dbs = append(w.dbs, db)
	}
	return w
}

// node is what one process sees of the world.
type node struct {
	*simtest.Node
	*world
	noLog    time.Time // until then the log is out of reach
	noLeader time.Time // the same for the partition leaderless
	ofLog    breaker.Breaker
	island   time.Time // until then every database is out of reach
	hang     time.Time // until then reads of databases stand still, while their context lasts
	// Until slowHeartbeats, reads of heartbeats leave out those of the first database.
	slowHeartbeats time.Time
	// This is the time of its last statement for a crowd; see burst_test.go.
	crowdReadFrom, crowdReadTo time.Time
	feedReads                  atomic.Int64
}

func (w *world) node(name string, n, life int) *node {
	return &node{Node: w.NewNode(fmt.Sprintf("%s%d.%d", name, n, life), name[0], n, life), world: w}
}

// step runs one atomic database step, with a delay before and after it.
func (k *node) step(ctx context.Context, db *database, kind string, do func() error) error {
	k.Called(kind)
	k.Pause(kind)
	k.Mu.Lock()
	hangs := time.Until(k.hang)
	k.Mu.Unlock()
	if kind == "read" && hangs > 0 {
		select {
		case <-time.After(hangs):
		case <-ctx.Done():
		}
	}
	if kind == "write" && k.On("lost") && k.Chance(kind, .05) {
		time.AfterFunc(k.Between(kind, 0, 3*time.Second), func() {
			k.Mu.Lock()
			defer k.Mu.Unlock()
			_ = do()
		})
		return likes.Errorf(likes.ErrUncertain, "the connection was lost")
	}
	k.Mu.Lock()
	err := ctx.Err()
	if now := time.Now(); k.Dead.Load() || now.Before(db.away) || now.Before(k.island) {
		err = simtest.Down("the database")
	}
	if err == nil {
		db.statements++
		err = do()
	}
	k.Mu.Unlock()
	if err != nil {
		return err
	}
	k.Spring(kind + "'s answer")
	k.Pause(kind)
	if k.Dead.Load() || k.On("lost") && k.Chance(kind, .06) || ctx.Err() != nil {
		return likes.Errorf(likes.ErrUncertain, "the answer was lost")
	}
	return nil
}

// label returns the version that the database gives a counter now.
func (db *database) label(key store.Key) likes.CountVersion {
	if db.rows != nil {
		return likes.CountVersion{Epoch: db.epoch, N: db.sum(key).Version}
	}
	return likes.CountVersion{Epoch: db.epoch, N: db.shares[shard.Partition(key.Item, partitions)].Next}
}

// counted records a counter's value after a transaction.
func (db *database) counted(key store.Key) {
	v := db.label(key)
	db.truth[key] = append(db.truth[key], simtest.State{At: time.Now(), CacheValue: store.CacheValue{Epoch: v.Epoch, Version: v.N, N: db.counts[key]}})
}

// written records an edge's state after a transaction.
func (db *database) written(e likes.Edge) {
	r := db.edges[e]
	db.states[e] = append(db.states[e], simtest.State{At: time.Now(), CacheValue: store.CacheValue{Epoch: db.epoch, Version: int64(r.Clock), N: simtest.Bit(r.Liked)}})
}
