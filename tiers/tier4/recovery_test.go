package tier4_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/pkg/config"
	"likectl/pkg/jobs/reconcile"
	"likectl/pkg/jobs/reconcile/fromlog"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/kafka"
	"likectl/testcontainers/support/longtest"
	"likectl/tiers"
)

func (p *process) reconcileSince(t *testing.T, cfg config.Config, since time.Time) fromlog.Summary {
	c := cfg.Kafka.Store()
	c.Create, c.Replication, c.MinISR = false, 1, 1
	log, err := kafka.Open(t.Context(), c)
	require.NoError(t, err)
	defer func() { require.NoError(t, log.Close()) }()
	stores := p.Ledgers
	stores.Log = log
	options := fromlog.Config{Since: since, PerSecond: reconcile.MaxPerSecond, Remembered: cfg.Events.Retention}
	walk, err := fromlog.New(t.Context(), stores, options, func(fromlog.Difference) error { return nil })
	require.NoError(t, err)
	sum, err := walk.Run(t.Context())
	require.NoError(t, err)
	return sum
}

func TestRecoveryOfALargeItemUnderLikes(t *testing.T) {
	longtest.Only(t, "cassandra")
	const uncounted = 21_000
	ctx := t.Context()
	p := start(t, configWith(t, 1), tiers.Options{Serve: true})
	edges := make([]store.SlotEdge, uncounted)
	for i := range edges {
		edges[i] = store.SlotEdge{Edge: op(likes.Set, 1+i, 1).Edge, Register: likes.Register{Liked: true, Clock: 1, LikedAt: time.Now()}}
	}
	for some := range slices.Chunk(edges, 1000) {
		require.NoError(t, until(ctx, func() error { return p.stores.Registers.Put(ctx, some) }))
	}
	var repaired atomic.Bool
	var traffic errgroup.Group
	rounds := 0
	traffic.Go(func() (err error) {
		for err == nil && !repaired.Load() {
			rounds++
			fresh := uncounted + 2*rounds
			err = p.apply(ctx, op(likes.Clear, min(rounds, uncounted), 1), op(likes.Set, fresh, 1), op(likes.Set, fresh+1, 1))
		}
		return err
	})
	var found store.Drift
	err := until(ctx, func() (err error) {
		found, err = p.Auditor.Repair(ctx, key(1))
		return err
	})
	repaired.Store(true)
	require.NoError(t, traffic.Wait())
	require.NoError(t, err)
	t.Logf("%+v, during %d rounds of likes", found, rounds)
	require.Equal(t, []int64{int64(max(0, uncounted-rounds) + 2*rounds)}, p.counts(t, 1))
}

// withoutUserRows hides the table by user's rows until they are written again.
type withoutUserRows struct {
	store.Registers
	lost *atomic.Bool
}

func (r withoutUserRows) GetOfUser(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error {
	if user == 7 && r.lost.Load() {
		clear(out)
		return nil
	}
	return r.Registers.GetOfUser(ctx, c, user, items, out)
}

func (r withoutUserRows) Put(ctx context.Context, rows []store.SlotEdge, old ...likes.Register) error {
	if slices.ContainsFunc(rows, func(e store.SlotEdge) bool { return e.User == 7 }) {
		r.lost.Store(false)
	}
	return r.Registers.Put(ctx, rows, old...)
}

// The nightly TestRecoveryFromSnapshots gets this state from real snapshots.
func TestReconcileRepairsTheTableByUser(t *testing.T) {
	t.Parallel()
	ctx, cfg := t.Context(), configWith(t, 1)
	var lost atomic.Bool
	p := start(t, cfg, tiers.Options{Serve: true}, func(s *tiers.Stores) { s.Registers = withoutUserRows{s.Registers, &lost} })
	require.NoError(t, p.apply(ctx, op(likes.Set, 7, 1)))
	require.NoError(t, settled(ctx, p))
	var others []likes.Mutation // they replace the redo record, which would cover the loss
	for user := range 40 {
		others = append(others, op(likes.Set, 100+user, 1))
	}
	require.NoError(t, p.apply(ctx, others...))
	require.Equal(t, []int64{41}, p.counts(t, 1))

	lost.Store(true)
	require.EqualValues(t, 1, p.reconcileSince(t, cfg, time.Time{}).Repaired)
	require.False(t, lost.Load())
	require.Zero(t, p.reconcileSince(t, cfg, time.Time{}).Differences)
	require.Equal(t, []int64{41}, p.counts(t, 1))
}
