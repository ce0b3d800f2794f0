package tier4

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/sharding/shard"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/longtest"
)

// twoTopics simulates a database and registers that two topics of one partition share. Calls stall
// and fail at random, before or after their effect.
type twoTopics struct {
	Database
	store.Registers
	without string

	mu            sync.Mutex
	rng           *rand.Rand
	turn          string
	since         time.Time
	epoch         likes.Epoch
	shares        map[string]*store.PartitionLease
	redo          map[string][]byte
	count         int64
	stored, truth map[likes.Edge]likes.Register
}

var onePartition = shard.Layout{Partitions: 1, Stripes: 1}

func (w *twoTopics) draw(n int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rng.IntN(n)
}

func (w *twoTopics) step(do func() error) error {
	time.Sleep(time.Duration(w.draw(1e6)) << w.draw(9))
	fault := w.draw(20)
	w.mu.Lock()
	defer w.mu.Unlock()
	if fault == 0 {
		return likes.ErrUnavailable
	}
	if err := do(); err != nil || fault > 1 {
		return err
	}
	return likes.ErrUncertain
}

func (w *twoTopics) Get(_ context.Context, edges []likes.Edge, out []likes.Register) error {
	return w.step(func() error { out[0] = w.stored[edges[0]]; return nil })
}

func (w *twoTopics) Put(_ context.Context, rs []store.SlotEdge, _ ...likes.Register) error {
	return w.step(func() error { w.stored[rs[0].Edge], _ = newer(w.stored[rs[0].Edge], rs[0].Register); return nil })
}

func (w *twoTopics) Placements(context.Context) ([]store.Placement, error) {
	if w.without == "the other topic's redo" {
		return nil, nil
	}
	return []store.Placement{{Topic: "a", Layout: onePartition}, {Topic: "b", Layout: onePartition}}, nil
}

func (w *twoTopics) ReadCounts(_ context.Context, q store.CountQuery) (store.CountSnapshot, error) {
	snap := q.NewSnapshot()
	err := w.step(func() error {
		if snap.Epoch, snap.Turn, snap.Next[0] = w.epoch, w.turn, w.shares[q.Topic].Next; q.Redo {
			snap.Redo[0] = w.redo[q.Topic]
		}
		if w.without == "turns" {
			snap.Turn = ""
		}
		for i := range snap.Counts {
			snap.Counts[i].N = w.count
		}
		return nil
	})
	return snap, err
}

func (w *twoTopics) TakeTurn(_ context.Context, topic string, least time.Duration) (has bool, err error) {
	err = w.step(func() error {
		if w.turn != topic && time.Since(w.since) >= least {
			w.shares[w.turn].Epoch += one(w.without != "the fence")
			w.epoch += likes.Epoch(one(w.without != "a new epoch"))
			w.turn, w.since = topic, time.Now()
		}
		has = w.turn == topic
		return nil
	})
	return has && err == nil, err
}

func (w *twoTopics) CommitCounts(_ context.Context, c store.CountWindow) (store.Committed, error) {
	return store.Committed{}, w.step(func() error {
		a, s := c.Advances[0], w.shares[c.Topic]
		if a.Epoch != s.Epoch || a.From != s.Next {
			return likes.ErrFenced
		}
		s.Next, w.redo[c.Topic] = a.To, c.Redo[0]
		for _, d := range c.Deltas {
			w.count += d.N
		}
		return nil
	})
}

// run has one user toggle one like through both topics. It reports whether the count agreed with the
// edge in every read and at the end.
func (w *twoTopics) run(ctx context.Context) bool {
	edge, right := likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}, User: 1}, true
	var aggregators sync.WaitGroup
	for topic := range w.shares {
		aggregators.Go(func() {
			cfg := LedgerConfig{Topic: topic, Layout: onePartition, Registers: w}
			cfg.Turns = w
			l, log := NewLedger(w, cfg), []store.Write(nil)
			for {
				w.mu.Lock()
				s := *w.shares[topic]
				if int(s.Next) == len(log) && len(log) < 30 {
					log = append(log, store.Write{Edge: edge, Liked: w.rng.IntN(2) == 0, Clock: w.truth[edge].Clock + 1})
					w.truth[edge], _ = log[s.Next].Over(w.truth[edge], true)
				}
				w.mu.Unlock()
				if int(s.Next) == len(log) {
					return
				}
				_, _ = l.CommitWindow(ctx, store.Window{
					Topic: topic, TTL: time.Second, Writes: log[s.Next:], Advances: []store.Advance{{Epoch: s.Epoch, From: s.Next, To: s.Next + 1}},
				})
				var at [1]store.EdgeAt
				switch w.draw(8) {
				case 0: // a crash
					l = NewLedger(w, cfg)
				case 1, 2:
					err := l.EdgesAt(ctx, topic, []likes.Edge{edge}, []int{0}, at[:])
					w.mu.Lock()
					right = right && (err != nil || at[0].Count.N == one(at[0].Liked))
					w.mu.Unlock()
				}
			}
		})
	}
	aggregators.Wait()
	return right && w.count == one(w.truth[edge].Liked)
}

func TestTwoTopicsTakeTurns(t *testing.T) {
	for _, without := range []string{"", "turns", "the fence", "a new epoch", "the other topic's redo"} {
		wrong, runs := 0, longtest.Pick[uint64](300, 20_000)
		bubbletest.Run(t, func(t *testing.T) {
			for seed := uint64(0); seed < runs && wrong == 0; seed++ {
				w := &twoTopics{
					without: without, rng: rand.New(rand.NewPCG(longtest.Seed(), seed)), turn: "a", epoch: 1, redo: map[string][]byte{},
					shares: map[string]*store.PartitionLease{"a": {Epoch: 1}, "b": {Epoch: 1}}, stored: map[likes.Edge]likes.Register{}, truth: map[likes.Edge]likes.Register{},
				}
				wrong += int(one(!w.run(t.Context())))
			}
		})
		require.Equal(t, without != "", wrong > 0, "without %q", without)
	}
}
