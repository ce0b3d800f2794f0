package fallback_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/bubbletest"
	"likectl/tiers/internal/fallback"
)

// database runs one statement at a time, and negates its keys.
type database struct {
	core            chan struct{}
	cost, roundTrip time.Duration
	statements      atomic.Int64
	read            sync.Map
}

func newDatabase(cost, roundTrip time.Duration) *database {
	return &database{core: make(chan struct{}, 1), cost: cost, roundTrip: roundTrip}
}

func (db *database) query(_ context.Context, keys, out []int) error {
	db.statements.Add(1)
	<-time.After(db.roundTrip)
	db.core <- struct{}{}
	<-time.After(db.cost)
	<-db.core
	for i, k := range keys {
		db.read.Store(k, true)
		out[i] = -k
	}
	return nil
}

func background(t *testing.T, run func(context.Context)) {
	t.Helper()
	var running sync.WaitGroup
	running.Go(func() { run(t.Context()) })
	t.Cleanup(running.Wait)
}

// instances returns queues that have each measured the idle database.
func (db *database) instances(t *testing.T, n int) []*fallback.Queue[int, int] {
	t.Helper()
	all := make([]*fallback.Queue[int, int], n)
	for i := range all {
		all[i] = fallback.NewQueue(fallback.Lookups(2*time.Second), db.query)
		background(t, all[i].Run)
		require.NoError(t, all[i].Read(t.Context(), fallback.Wait, []int{0}, []int{0}))
	}
	return all
}

const requests = 5000

// load sends the keys 1 to requests, one every millisecond, and returns how many got no turn.
func load(t *testing.T, instances []*fallback.Queue[int, int], turn fallback.Turn) int64 {
	t.Helper()
	var busy, wrong atomic.Int64
	var calls sync.WaitGroup
	for key := 1; key <= requests; key++ {
		calls.Go(func() {
			out := []int{0, 0}
			err := instances[key%len(instances)].Read(t.Context(), turn, []int{key, 1}, out)
			if errors.Is(err, fallback.ErrBusy) {
				busy.Add(1)
			} else if err != nil || out[0] != -key || out[1] != -1 {
				wrong.Add(1)
			}
		})
		<-time.After(time.Millisecond)
	}
	calls.Wait()
	require.Zero(t, wrong.Load())
	return busy.Load()
}

func TestADatabaseWithRoomAnswersEveryRead(t *testing.T) {
	for name, roundTrip := range map[string]time.Duration{"near": 0, "distant": 70 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			bubbletest.Run(t, func(t *testing.T) {
				db := newDatabase(5*time.Millisecond, roundTrip)
				require.Zero(t, load(t, db.instances(t, 2), fallback.NowOrLater))
				require.Less(t, db.statements.Load(), int64(requests/4))
			})
		})
	}
}

// Without pauses, a like would wait behind a statement of each instance: 0.5 s.
func TestManyInstancesLeaveRoomForLikes(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		db := newDatabase(10*time.Millisecond, 0)
		instances := db.instances(t, 50)
		took := make(chan time.Duration, 1)
		time.AfterFunc(4*time.Second, func() {
			const inARow = 10
			began := time.Now()
			for range inARow {
				_ = db.query(t.Context(), nil, nil)
			}
			took <- time.Since(began) / inARow
		})
		require.Positive(t, load(t, instances, fallback.Soon))
		require.Less(t, <-took, 100*time.Millisecond)

		<-time.After(2 * time.Second)
		require.Zero(t, load(t, instances[:1], fallback.Soon), "the pauses have ended")
	})
}

func TestABusyDatabaseIsStillAskedForEveryKey(t *testing.T) {
	for turn, givesUp := range map[fallback.Turn]bool{fallback.Wait: false, fallback.NowOrLater: true} {
		bubbletest.Run(t, func(t *testing.T) {
			db := newDatabase(10*time.Millisecond, 0)
			require.Equal(t, givesUp, load(t, db.instances(t, 20), turn) > 0)
			<-time.After(2 * time.Second)
			for key := 1; key <= requests; key++ {
				_, read := db.read.Load(key)
				require.True(t, read, "key %d", key)
			}
		})
	}
}

func TestOnlyAReadWithAStandInLeavesASlowStatement(t *testing.T) {
	for name, c := range map[string]struct {
		turn   fallback.Turn
		others int
		want   error
	}{
		"among others":       {fallback.NowOrLater, 1, fallback.ErrBusy},
		"alone":              {fallback.NowOrLater, 0, nil},
		"without a stand-in": {fallback.Soon, 1, nil},
	} {
		t.Run(name, func(t *testing.T) {
			bubbletest.Run(t, func(t *testing.T) {
				db := newDatabase(time.Millisecond, 0)
				q := db.instances(t, 1)[0]
				db.cost = time.Second
				for range c.others {
					time.AfterFunc(time.Millisecond, func() { _ = q.Read(t.Context(), fallback.Soon, []int{2}, []int{0}) })
				}
				require.ErrorIs(t, q.Read(t.Context(), c.turn, []int{1}, []int{0}), c.want)
				<-time.After(2 * db.cost)
			})
		})
	}
}

func TestAStoppedQueueReadsDirectly(t *testing.T) {
	q := fallback.NewQueue(fallback.Lookups(time.Second), newDatabase(0, 0).query)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	q.Run(ended)
	out := []int{0}
	require.NoError(t, q.Read(t.Context(), fallback.Wait, []int{3}, out))
	require.Equal(t, []int{-3}, out)
}
