package tier2_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/testcontainers/support/simtest"
)

type faults = simtest.Faults

// allFaults are the runs of the model, and:
// late: the cache performs a request seconds after its sender has given it up;
// refuse: only the node with a user's set fails;
// away: nobody, or one instance, reaches the primary;
// long: users have long histories;
// bursts and the faults that go with it: see values_test.go.
var allFaults = []faults{
	"none", "crash", "stall", "lost", "cut", "evict", "flush", "failover", "split", "crash+evict",
	"stall+failover", "lost+stall", "late", "late+evict", "pgloss", "away", "away+crash+lost", "away+late", "all", "all+away", "all+pgloss", "refuse",
	"bursts+lag", "bursts+slow", "bursts+delay+delete", "bursts+lag+full", "bursts+lag+delay+pgloss+flush+crash",
	"long", "long+stall+refuse", "long+away", "long+away+pgloss", "long+all+away", "long+all+pgloss",
}

// together are the kinds of the fault "all".
var together = []string{"crash", "stall", "lost", "cut", "evict", "flush", "failover", "split", "late"}

// world is the state that the instances share: a primary, a cache, and what is
// remembered to judge the answers.
type world struct {
	*simtest.World
	// oldRemovals counts dirty rows that were removed without a drop of sets.
	oldRemovals atomic.Int64
	broken      variant

	edges  map[likes.Edge]likes.Register
	counts map[store.Key]store.CountRow
	events map[likes.EventID]bool
	dirty  simtest.DirtyRows
	epoch  likes.Epoch
	lost   bool      // commits have been lost
	away   time.Time // until then nobody reaches the primary

	truth  map[store.Key][]simtest.State
	states map[likes.Edge][]simtest.State
}

func newWorld(seed uint64, f faults, broken variant) *world {
	w := &world{
		World: simtest.NewWorld(seed, f, together...), broken: broken, epoch: 1,
		edges: map[likes.Edge]likes.Register{}, counts: map[store.Key]store.CountRow{}, events: map[likes.EventID]bool{},
		truth: map[store.Key][]simtest.State{}, states: map[likes.Edge][]simtest.State{},
	}
	w.Without = broken.ofCache()
	return w
}

// node is what one instance sees of the world.
type node struct {
	*simtest.Node
	*world
	away time.Time // until then the primary is out of reach
}

func (w *world) node(n, life int) *node {
	return &node{Node: w.NewNode(fmt.Sprintf("api%d.%d", n, life), 0, n, life), world: w}
}

// reach returns nil if the primary can be asked.
func (k *node) reach() error {
	if k.Dead.Load() || time.Now().Before(k.away) || time.Now().Before(k.world.away) {
		return simtest.Down("the primary")
	}
	return nil
}

// step runs one atomic step of the primary, with a delay before and after it.
func (k *node) step(ctx context.Context, kind string, do func() error) error {
	k.Pause(kind)
	if kind == "write" && k.On("late") && k.Chance(kind, .08) {
		return k.stray(ctx, k.Between(kind, 0, 3*time.Second), do)
	}
	k.Mu.Lock()
	err := k.reach()
	if err == nil && ctx.Err() == nil {
		err = do()
	}
	k.Mu.Unlock()
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		return likes.Errorf(likes.ErrUncertain, "%w", ctx.Err())
	}
	k.Pause(kind)
	if k.On("lost") && k.Chance(kind, .06) || ctx.Err() != nil {
		return likes.Errorf(likes.ErrUncertain, "the answer was lost")
	}
	return nil
}

// stray drops the connection, but still delivers the statement. The primary starts it only if the sender's deadline
// has not passed.
func (k *node) stray(ctx context.Context, late time.Duration, do func() error) error {
	until, _ := ctx.Deadline()
	time.AfterFunc(late, func() {
		k.Mu.Lock()
		defer k.Mu.Unlock()
		if time.Now().Before(until) && !time.Now().Before(k.world.away) {
			_ = do()
		}
	})
	if k.broken == noFence {
		return simtest.Down("the primary")
	}
	return likes.Errorf(likes.ErrUncertain, "the connection was lost")
}

// history records a counter's and an edge's state after a transaction.
func (w *world) history(key store.Key, e likes.Edge) {
	now, row := time.Now(), w.counts[key]
	if h := w.truth[key]; len(h) == 0 || h[len(h)-1].CacheValue != value(row) {
		w.truth[key] = append(h, simtest.State{At: now, CacheValue: value(row)})
	}
	if e.User != 0 {
		r := w.edges[e]
		v := store.CacheValue{Epoch: w.epoch, Version: int64(r.Clock), N: simtest.Bit(r.Liked)}
		w.states[e] = append(w.states[e], simtest.State{At: now, CacheValue: v})
	}
}

func value(r store.CountRow) store.CacheValue {
	return store.CacheValue{Epoch: r.Version.Epoch, Version: r.Version.N, N: r.N}
}
