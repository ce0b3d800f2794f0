package migrate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/logrecord"
	"likectl/pkg/store/sharding/shard"
	"likectl/pkg/store/sqlstore/tables"
	"likectl/testcontainers/suites/storetest"
	"likectl/testcontainers/support/bubbletest"
	"likectl/testcontainers/support/longtest"
)

// simEnd is a tier with a log, whose items have one edge each. Its fields are under the world's lock.
type simEnd struct {
	log     store.Log
	applied []int64
	edges   []likes.Register // by item
}

const simItems, simPartitions = 4000, 8

func simLayout() shard.Layout { return shard.Layout{Partitions: simPartitions} }

func simEdge(i int) likes.Edge {
	return likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: likes.ItemID(i + 1)}, User: 1}
}

func (e *simEnd) aggregate(ctx context.Context, w *world, p int) {
	reader, err := e.log.Read(ctx, p, 0)
	for err == nil {
		var rs []store.Record
		rs, _, err = reader.Next(ctx)
		w.mu.Lock()
		for _, r := range rs {
			op, _ := logrecord.Parse(r.Value)
			at := &e.edges[op.Edge.Item.ID-1]
			*at, _ = at.Replay(op.Op == likes.Set, op.Fixed, op.LikedAt)
			e.applied[p] = r.Offset + 1
		}
		w.mu.Unlock()
		err = cmp.Or(err, ctx.Err())
	}
}

// endView is an instance's access to an end, which counts its work.
type endView struct {
	store.Auditor
	*simEnd
	w    *world
	work map[string]int
}

func (v endView) Ends(ctx context.Context) ([]store.LogBounds, error) { return v.log.Bounds(ctx) }
func (v endView) Topic() (store.Log, shard.Layout)                    { return countedLog{v.log, v}, simLayout() }
func (v endView) Estimate(context.Context) (int64, error)             { return simItems, nil }
func (v endView) Counts() store.Auditor                               { return v }

func (v endView) EdgeStores() (store.Registers, tables.Databases) {
	return simPart{v: v, to: simItems}, tables.Databases{}
}

func (v endView) Scan(ctx context.Context, cursor []byte, limit int) ([]store.SlotEdge, []byte, error) {
	return simPart{v: v, to: simItems}.Scan(ctx, cursor, limit)
}

func (v endView) Applied(ctx context.Context) (next []int64, err error) {
	err = v.w.call(ctx, func() { next = slices.Clone(v.applied) })
	return next, err
}

func (v endView) Left(ctx context.Context, ends []store.LogBounds) (left int64, err error) {
	next, err := v.Applied(ctx)
	for p := range next {
		left += max(0, ends[p].End-next[p])
	}
	return left, err
}

func (v endView) Get(ctx context.Context, edges []likes.Edge, out []store.EdgeAt) error {
	return v.w.call(ctx, func() {
		for i, e := range edges {
			out[i].Register = v.edges[e.Item.ID-1]
		}
	})
}

func (endView) Sample(context.Context, int) (keys []store.Key, _ error) {
	for i := range simItems {
		keys = append(keys, store.KeyOf(simEdge(i)))
	}
	return keys, nil
}

// Audit reports every count as wrong, so that the total shows a count that is skipped or repeated.
func (v endView) Audit(ctx context.Context, after store.Key, limit int) (a store.Audit, err error) {
	for i := int(after.Item.ID); i < simItems && a.Checked < limit; i++ {
		a.Next = store.KeyOf(simEdge(i))
		a.Checked, a.Keys, a.Drifts = a.Checked+1, append(a.Keys, a.Next), append(a.Drifts, store.Drift{Key: a.Next, Stored: 2})
	}
	return a, v.w.call(ctx, func() { v.work["counts"] += a.Checked })
}

type simPart struct {
	store.Registers
	v        endView
	from, to int
}

func (p simPart) Part(n, of int) store.Registers {
	return simPart{v: p.v, from: n * simItems / of, to: (n + 1) * simItems / of}
}

func (p simPart) Scan(ctx context.Context, cursor []byte, _ int) (rs []store.SlotEdge, next []byte, err error) {
	i, _ := strconv.Atoi(string(cursor))
	err = p.v.w.call(ctx, func() {
		for i = max(i, p.from); i < p.to && len(rs) < 50; i++ {
			rs = append(rs, store.SlotEdge{Edge: simEdge(i), Register: p.v.edges[i]})
		}
		p.v.work["scanned"] += len(rs)
	})
	if i < p.to {
		next = fmt.Append(nil, i)
	}
	return rs, next, err
}

type countedLog struct {
	store.Log
	v endView
}

func (l countedLog) Append(ctx context.Context, parts []store.Part) {
	l.Log.Append(ctx, parts)
	l.v.w.mu.Lock()
	defer l.v.w.mu.Unlock()
	for _, p := range parts {
		l.v.work["appended"] += len(p.Records)
	}
}

// simulateSharing has four instances copy, relay and verify. With faults, they also crash all the time.
func simulateSharing(t *testing.T, seed uint64, faults bool) {
	w := newWorld(seed)
	w.faulty, w.prompt = faults, !faults
	ctx, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	var ends [2]*simEnd
	for e, edge := range []likes.Register{{Clock: 1}, {}} {
		ends[e] = &simEnd{storetest.NewMemoryLog(simPartitions), make([]int64, simPartitions), slices.Repeat([]likes.Register{edge}, simItems)}
		for p := range simPartitions {
			all.Go(func() { ends[e].aggregate(ctx, w, p) })
		}
	}
	work := map[string]map[string]int{"0": {}, "1": {}, "2": {}, "3": {}}
	w.move = func(name string) Move {
		view := func(e End) Logged { return endView{simEnd: ends[e], w: w, work: work[name]} }
		return &Relayed{Ends: [2]Logged{view(Source), view(Target)}, Allow: context.Cause}
	}
	for name := range work {
		w.start(ctx, &all, name, Side{Tier: 3})
	}
	all.Go(func() {
		for faults && retry.Sleep(ctx, time.Duration(w.intn(4000))*time.Millisecond) == nil {
			name := fmt.Sprint(w.intn(len(work)))
			w.mu.Lock()
			w.hosts[name].crash()
			w.mu.Unlock()
			_ = retry.Sleep(ctx, time.Duration(w.intn(8000))*time.Millisecond)
			w.start(ctx, &all, name, Side{Tier: 3})
		}
	})
	c := Control{Registry: w, Current: Side{Tier: 3}, Plan: func(_ context.Context, from Side, _ Request) (*Plan, error) {
		return &Plan{Route: Route(from, Side{Tier: 4}), MaxRate: 1000}, nil
	}}
	do := func(a Action, kinds ...string) (s Status) {
		for began, err := time.Now(), errLost; err != nil || !s.Record.Arrived(); time.Sleep(time.Second) {
			if s, err = c.Do(ctx, Request{Action: a, Execute: true}); err == nil {
				a = ActionStatus
			}
			require.Less(t, time.Since(began), time.Hour, "seed %d is stuck: %+v", seed, s.Record.Progress)
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, kind := range kinds {
			var each []int
			for _, did := range work {
				each, did[kind] = append(each, did[kind]), 0
			}
			require.True(t, faults || slices.Max(each) < (each[0]+each[1]+each[2]+each[3])*35/100, "%s: %v", kind, each)
		}
		return s
	}
	time.Sleep(time.Second)
	do(ActionStart, "scanned", "appended")

	w.mu.Lock()
	ends[Target].edges[0].Clock = 100
	w.mu.Unlock()
	all.Go(func() { // both ends take writes during the verification
		for i := 0; i < 1000 && retry.Sleep(ctx, 10*time.Millisecond) == nil; i++ {
			_ = logrecord.AppendTo(ctx, ends[i%2].log, simLayout(), []likes.Mutation{{Op: likes.Clear, Edge: simEdge(4 * i), Fixed: 2}}, nil) // it is in memory
		}
	})
	v := do(ActionVerify, "scanned", "appended", "counts").Record.Verified
	require.EqualValues(t, 4*simItems, v.Checked, "seed %d", seed)
	require.EqualValues(t, 2*simItems+1, v.Differences, "seed %d: %v", seed, v.Examples)
}

func TestInstancesShareAMove(t *testing.T) {
	for i := range uint64(longtest.Pick(2, 30)) {
		bubbletest.Run(t, func(t *testing.T) { simulateSharing(t, longtest.Seed()+i, i > 0) })
	}
}
