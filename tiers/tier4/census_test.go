package tier4

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sharding/shard"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/longtest"
)

var (
	viralKey   = store.Key{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}}
	twoStripes = shard.Layout{Partitions: 2, Stripes: 2}
)

// viral simulates the stores of one large item. Unless commits are blocked, a window commits before every call. Its edges
// reach the edge store only with the next window.
type viral struct {
	Database
	store.Registers
	log *storetest.MemoryLog
	// bypassAt is the window before which an edge changes without the log, in a new epoch.
	bypassAt int64

	mu             sync.Mutex
	rng            *rand.Rand
	stored, truth  []likes.Register // by user
	count, version int64
	epoch          likes.Epoch
	next           [2]int64
	redo           [2]redo
	paused         bool
	pausedRows     int
}

func viralEdge(user int) likes.Edge {
	return likes.Edge{Counter: viralKey.Counter, Item: viralKey.Item, User: likes.UserID(user)}
}

func (v *viral) flip(user int) store.SlotEdge {
	now := likes.Register{Liked: !v.truth[user].Liked, Clock: v.truth[user].Clock + 1}
	v.truth[user] = now
	v.count += 2*one(now.Liked) - 1
	return store.SlotEdge{Edge: viralEdge(user), Register: now}
}

func (v *viral) call(ctx context.Context, do func()) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	defer do()
	if v.paused {
		return nil
	}
	v.version++
	if v.version == v.bypassAt {
		v.flip(1)
		v.epoch++
	}
	copy(v.stored, v.truth)
	v.redo = [2]redo{}
	var ms []likes.Mutation
	for user := 2 + v.rng.IntN(3); user < len(v.truth); user += 5000 + v.rng.IntN(2) {
		e := v.flip(user)
		p := twoStripes.Partition(e.Edge)
		v.redo[p] = v.redo[p].add(e)
		v.next[p]++
		ms = append(ms, replayOf(e.Edge, e.Register))
	}
	return logrecord.AppendTo(ctx, v.log, twoStripes, ms, nil)
}

func (v *viral) ReadCounts(ctx context.Context, q store.CountQuery) (store.CountSnapshot, error) {
	snap := q.NewSnapshot()
	err := v.call(ctx, func() {
		snap.Epoch = v.epoch
		snap.Counts[0].N, snap.Counts[0].Version = v.count, v.version
		for i, p := range q.Partitions {
			snap.Next[i], snap.Redo[i] = v.next[p], v.redo[p]
		}
	})
	return snap, err
}

func (v *viral) Put(ctx context.Context, _ []store.SlotEdge, _ ...likes.Register) error {
	return v.call(ctx, func() {})
}

func (v *viral) Get(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	return v.call(ctx, func() {
		for i, e := range edges {
			out[i] = v.stored[e.User]
			v.pausedRows += int(one(v.paused))
		}
	})
}

func (v *viral) ByItem(ctx context.Context, _ store.Key, after likes.UserID, limit int) (rows []store.SlotEdge, more bool, err error) {
	err = v.call(ctx, func() {
		for user := int(after) + 1; user < len(v.stored) && len(rows) < limit; user++ {
			rows = append(rows, store.SlotEdge{Edge: viralEdge(user), Register: v.stored[user]})
			v.pausedRows += int(one(v.paused))
		}
	})
	return rows, len(rows) == limit, err
}

func (v *viral) Reshape(ctx context.Context, k store.Key, change func(*store.Shape) (bool, error)) error {
	if err := v.call(ctx, func() { v.paused = true }); err != nil {
		return err
	}
	shape := store.Shape{Key: k, N: v.count, Version: v.version}
	changed, err := change(&shape)
	if changed {
		v.count = shape.N
	}
	v.paused = false
	return err
}

func (v *viral) drift() int64 {
	drift := v.count
	for _, r := range v.truth {
		drift -= one(r.Liked)
	}
	return drift
}

// newViral returns an item whose count is 7 too high.
func newViral(run uint64) *viral {
	const users = maxPausedEdges + 1000
	v := &viral{
		log: storetest.NewMemoryLog(2), rng: rand.New(rand.NewPCG(longtest.Seed(), run)), epoch: 1, count: 7,
		stored: make([]likes.Register, users), truth: make([]likes.Register, users),
	}
	for user := 1; user < users; user++ {
		v.flip(user)
	}
	return v
}

func (v *viral) reconcile(t *testing.T, dryRun bool) reconcile.Summary {
	s := Join(nil, []*Ledger{NewLedger(v, LedgerConfig{Layout: twoStripes, Registers: v})}, shard.Map{}, v.log)
	walk, err := reconcile.New(s, reconcile.Config{Keys: []store.Key{viralKey}, DryRun: dryRun, PerSecond: 1}, func(reconcile.Found) error { return nil })
	require.NoError(t, err)
	sum, err := walk.Run(t.Context())
	require.NoError(t, err)
	return sum
}

func TestALargeItemIsRepairedWhileItKeepsChanging(t *testing.T) {
	for run := range longtest.Pick[uint64](3, 50) {
		bubbletest.Run(t, func(t *testing.T) {
			v := newViral(run)
			require.Equal(t, reconcile.Summary{Checked: 1, Drifted: 1, Magnitude: 7}, v.reconcile(t, true))
			require.EqualValues(t, 7, v.drift())
			require.Less(t, v.pausedRows, 50, "the pause reads only the latest changes")
			require.Equal(t, reconcile.Summary{Checked: 1, Drifted: 1, Repaired: 1, Magnitude: 7}, v.reconcile(t, false))
			require.Zero(t, v.drift())
		})
	}
}

func TestARecountDoesNotSpanTwoEpochs(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		v := newViral(0)
		v.bypassAt = 12 // during the second scan
		require.Equal(t, reconcile.Summary{Busy: 1}, v.reconcile(t, true))
	})
}
