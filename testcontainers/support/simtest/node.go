package simtest

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"
)

// Node is one process's view of the world. The world's mutex guards its fields.
type Node struct {
	Name string // for traces
	N    int    // index among the processes of its role
	Dead atomic.Bool
	Cut  time.Time // until then the cache is out of reach
	// NodeCut is like Cut for one of the cache's nodes, which has neither the heartbeats nor the log of changed counts.
	NodeCut time.Time

	// Asleep stalls every call until that time. Trap names the kind of call, or its response ("write's answer"),
	// before which the node stalls for Sleep.
	Asleep time.Time
	Trap   string
	Sleep  time.Duration

	world   *World
	rng     map[string]*rand.Rand // one for each kind of call, so that their order does not matter
	mine    *Master               // the master that the client talks to
	swap    time.Time             // when it turns to the new one
	known   time.Time             // since when it has known the master's replication id
	knownID int
}

// kinds are the kinds of calls. Their order is part of what a seed means.
var kinds = [...]string{
	"write", "read", "pass", "clean", "mark", "put", "get", "now", "op", "drop", "append", "lease", "beat", "note", "fetch", "bounds",
	"announce", "changes", "evict",
}

// NewNode returns the n-th process of a role. life counts its restarts. All three are below 256, and seed its random
// numbers.
func (w *World) NewNode(name string, role byte, n, life int) *Node {
	k := &Node{Name: name, N: n, world: w, rng: map[string]*rand.Rand{}, mine: w.Redis, known: time.Now(), knownID: w.Redis.ID}
	for i, kind := range kinds {
		k.rng[kind] = rand.New(rand.NewPCG(w.Seed, uint64(role)<<32|uint64(n<<16|life<<8|i))) //nolint:gosec // for chance
	}
	return k
}

// Chance returns true with the given probability.
func (k *Node) Chance(kind string, p float64) bool {
	k.world.Mu.Lock()
	defer k.world.Mu.Unlock()
	return !k.world.Calm && k.rng[kind].Float64() < p
}

// Between draws a time.
func (k *Node) Between(kind string, from, to time.Duration) time.Duration {
	k.world.Mu.Lock()
	defer k.world.Mu.Unlock()
	return from + time.Duration(k.rng[kind].Int64N(int64(to-from)))
}

// MaxLag limits the delays of the fault "lag". They reorder calls, but are mostly over before anything repeats the work.
const MaxLag = 200 * time.Millisecond

var lagging = []string{"announce", "get", "read", "write"}

// Pause simulates the delay before or after a call. It occasionally stalls the process, ignoring the context.
func (k *Node) Pause(kind string) {
	d := k.Between(kind, 500*time.Microsecond, 2500*time.Microsecond)
	if k.world.On("stall") && k.Chance(kind, .02) {
		d += k.Between(kind, 0, 4*time.Second)
	}
	if k.world.On("lag") && slices.Contains(lagging, kind) && k.Chance(kind, .4) {
		d += k.Between(kind, 0, MaxLag)
	}
	k.Spring(kind)
	k.world.Mu.Lock()
	d = max(d, time.Until(k.Asleep))
	if k.Asleep.After(k.world.Awake) {
		k.world.Awake = k.Asleep
	}
	k.world.Mu.Unlock()
	<-time.After(d)
}

// Spring stalls the process if its Trap matches this call.
func (k *Node) Spring(trap string) {
	k.world.Mu.Lock()
	defer k.world.Mu.Unlock()
	if trap == k.Trap {
		k.Trap, k.Asleep = "", time.Now().Add(k.Sleep)
		k.world.Say("%s falls asleep for %v before %s", k.Name, k.Sleep, trap)
	}
}

// Skewed reads the reference clock with asymmetric latency, so that clocks are off by their full error bound, in
// either direction.
func (k *Node) Skewed(read func() error) error {
	slow := k.Between("now", 20*time.Millisecond, 40*time.Millisecond)
	if k.N%2 == 0 {
		<-time.After(slow)
	}
	err := read()
	if k.N%2 == 1 {
		<-time.After(slow)
	}
	return err
}

// cacheTimeout is the cache client's timeout.
const cacheTimeout = 50 * time.Millisecond

// Ask simulates a cache request. It may take effect after the client has timed out or crashed, and its response may be
// lost.
func (k *Node) Ask(kind string, do func(q *Master)) error {
	k.world.Called(kind)
	k.Pause(kind)
	if k.world.On("late") && k.Chance(kind, .08) || kind == "announce" && k.world.On("delay") && k.Chance(kind, .25) {
		late := k.Between(kind, 0, 3*time.Second)
		time.AfterFunc(late, func() { _ = k.perform(true, do) })
		<-time.After(cacheTimeout)
		return Down("the cache")
	}
	if err := k.perform(false, do); err != nil {
		return err
	}
	k.Pause(kind)
	if k.Dead.Load() {
		return Down("the cache")
	}
	if k.world.On("lost") && k.Chance(kind, .06) {
		<-time.After(cacheTimeout)
		return Down("the cache")
	}
	return nil
}

// reachNode fails for the keys of the node that is cut off. A key is the sum of its ids.
func (k *Node) reachNode(key int64) error {
	k.world.Mu.Lock()
	defer k.world.Mu.Unlock()
	if key%int64(k.world.CacheNodes) == 1 && time.Now().Before(k.NodeCut) {
		return NodeDown("the key's node")
	}
	return nil
}

// askNode is like Ask for one key.
func (k *Node) askNode(kind string, key int64, do func(q *Master)) error {
	if err := k.reachNode(key); err != nil {
		return err
	}
	return k.Ask(kind, do)
}

// perform applies a request, which may have been sent long ago.
func (k *Node) perform(sent bool, do func(q *Master)) error {
	w := k.world
	w.Mu.Lock()
	defer w.Mu.Unlock()
	now := time.Now()
	if !sent && (k.Dead.Load() || now.Before(k.Cut)) {
		return Down("the cache")
	}
	if k.mine != w.Redis && !now.Before(k.swap) {
		k.mine = w.Redis
	}
	if k.mine.ID != k.knownID {
		k.knownID, k.known = k.mine.ID, now
	}
	do(k.mine)
	return nil
}

// Failover brings the older copy of the cache back under a new replication id, unless some
// node has not turned to the last one yet. late draws how long each node stays with the old
// master.
func (w *World) Failover(nodes []*Node, late func() time.Duration) {
	for _, k := range nodes {
		if k.mine != w.Redis && time.Now().Before(k.swap) {
			return
		}
	}
	old := w.Redis
	w.Redis = w.Copy.Clone()
	w.Redis.ID, w.Redis.promoted = old.ID+1, time.Now()
	for _, k := range nodes {
		k.mine, k.swap = old, time.Now().Add(late())
	}
}
