package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/bubbletest"
)

// aggregateSlowly applies a partition at a fixed pace, like an aggregator whose Cassandra is much slower than Kafka.
func (e *simEnd) aggregateSlowly(ctx context.Context, w *world, p int, each time.Duration) {
	reader, err := e.log.Read(ctx, p, 0)
	for err == nil && ctx.Err() == nil {
		var rs []store.Record
		rs, _, err = reader.Next(ctx)
		for _, r := range rs {
			if retry.Sleep(ctx, each) != nil {
				return
			}
			op, _ := logrecord.Parse(r.Value)
			w.mu.Lock()
			at := &e.edges[op.Edge.Item.ID-1]
			*at, _ = at.Replay(op.Op == likes.Set, op.Fixed, op.LikedAt)
			e.applied[p] = r.Offset + 1
			w.mu.Unlock()
		}
	}
}

// slowEnd is a tier that underestimates its size, and has a popular item among its last counts.
type slowEnd struct {
	endView
	lookup time.Duration
}

func (slowEnd) Estimate(context.Context) (int64, error) { return simItems * 96 / 100, nil }

func (e slowEnd) Counts() store.Auditor { return e }

func (e slowEnd) Get(ctx context.Context, edges []likes.Edge, out []store.EdgeAt) error {
	if err := retry.Sleep(ctx, time.Duration(len(edges))*e.lookup); err != nil {
		return err
	}
	return e.endView.Get(ctx, edges, out)
}

func (e slowEnd) Audit(ctx context.Context, after store.Key, limit int) (store.Audit, error) {
	a, err := e.endView.Audit(ctx, after, limit)
	a.Drifts = nil
	took := time.Duration(a.Checked) * 5 * time.Millisecond
	if slices.Contains(a.Keys, store.KeyOf(simEdge(simItems-300))) {
		took += time.Minute
	}
	return a, errors.Join(err, retry.Sleep(ctx, took))
}

func TestEstimatesHoldUntilTheEndOfTheirStep(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		w := newWorld(1)
		w.faulty, w.prompt = false, true
		ctx, stop := context.WithCancel(t.Context())
		var all sync.WaitGroup
		defer all.Wait()
		defer stop()
		target := startSlowMove(ctx, w, &all)
		c := Control{Registry: w, Current: Side{Tier: 3}, Plan: func(_ context.Context, from Side, _ Request) (*Plan, error) {
			return &Plan{Route: Route(from, Side{Tier: 4}), MaxRate: DefaultMaxRate}, nil
		}}
		time.Sleep(time.Second)
		s, err := c.Do(ctx, Request{Action: ActionRun, Execute: true})

		type estimate struct {
			at   time.Time
			left time.Duration
		}
		estimates, ends, latest := map[int][]estimate{}, map[int]time.Time{}, 0
		for ; err == nil && !s.Record.Arrived(); time.Sleep(time.Second) {
			task, p := s.Record.Task(), s.Record.Progress
			require.Equal(t, 8, task.Of)
			require.GreaterOrEqual(t, task.Number, latest, "the steps are in order")
			latest, ends[task.Number] = task.Number, time.Now()
			if p.Left > 0 {
				estimates[task.Number] = append(estimates[task.Number], estimate{time.Now(), p.Left})
			}
			if task.Number == 1 {
				require.LessOrEqual(t, p.Done, target.appliedRecords(w), "only applied rows are done")
			}
			s, err = c.Do(ctx, Request{Action: ActionStatus})
		}
		require.NoError(t, err)
		require.EqualValues(t, 2*simItems, s.Record.Verified.Counts)
		require.Contains(t, ends, 5, "the target is recounted")
		for step := 1; step <= 3; step++ {
			require.NotEmpty(t, estimates[step], "step %d", step)
		}
		for step, each := range estimates {
			for _, e := range each {
				took := ends[step].Sub(e.at)
				require.False(t, e.left < 5*time.Second && took > 30*time.Second, "step %d: %v became %v", step, e.left, took)
				if step <= 3 { // every edge takes the same time, unlike a count
					require.InDelta(t, took.Seconds(), e.left.Seconds(), 10+took.Seconds()/4, "step %d", step)
				}
			}
		}
	})
}

// startSlowMove starts two instances. Their target applies 40 records a second, and is five times slower to read.
func startSlowMove(ctx context.Context, w *world, all *sync.WaitGroup) (target *simEnd) {
	var ends [2]*simEnd
	for e := range ends {
		ends[e] = &simEnd{storetest.NewMemoryLog(simPartitions), make([]int64, simPartitions), make([]likes.Register, simItems)}
		for p := range simPartitions {
			all.Go(func() { ends[e].aggregateSlowly(ctx, w, p, 200*time.Millisecond) })
		}
	}
	for i := range ends[Source].edges {
		ends[Source].edges[i].Clock = 1
	}
	w.move = func(string) Move {
		end := func(e End, lookup time.Duration) Logged {
			return slowEnd{endView{simEnd: ends[e], w: w, work: map[string]int{}}, lookup}
		}
		drop := func(context.Context, *Job, End) error { return nil }
		return &Relayed{Ends: [2]Logged{end(Source, 10*time.Millisecond), end(Target, 50*time.Millisecond)}, Allow: context.Cause, Drop: drop}
	}
	for i := range 2 {
		w.start(ctx, all, fmt.Sprint(i), Side{Tier: 3})
	}
	return ends[Target]
}

func (e *simEnd) appliedRecords(w *world) (n int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, next := range e.applied {
		n += next
	}
	return n
}

func TestNoEstimateNearAnEstimatedTotal(t *testing.T) {
	p := Progress{Work: workCopyingEdges, Done: 900, Total: 1000, Rate: 10}
	require.Equal(t, 11*time.Second, timeLeft(p, time.Minute))
	require.Zero(t, timeLeft(p, time.Second), "the rate is hardly measured")
	for _, p.Done = range []int64{990, 1000, 2000} {
		require.Zero(t, timeLeft(p, time.Minute), p.Done)
	}
}

func TestTheRateIsRecent(t *testing.T) {
	var m meter
	began, rate := time.Now(), 0.0
	for second := range int64(200) {
		done := 1_000_000 + 1000*min(second, 100) + 10*max(second-100, 0)
		rate = m.rate(began.Add(time.Duration(second)*time.Second), done)
		require.LessOrEqual(t, rate, 1000.0, "the rows of an earlier run are no part of it")
	}
	require.InDelta(t, 10, rate, 0.01)
}
