package tier4_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/tiers"
)

// slowWindows delays the windows that change a count, and notes when the given number of them are in flight.
type slowWindows struct {
	*postgres.Store
	want     int64
	inFlight atomic.Int64
	reached  atomic.Bool
}

func (s *slowWindows) CommitCounts(ctx context.Context, w store.CountWindow) (store.Committed, error) {
	if len(w.Deltas) > 0 {
		if s.inFlight.Add(1) == s.want {
			s.reached.Store(true)
		}
		_ = retry.Sleep(ctx, 200*time.Millisecond)
		s.inFlight.Add(-1)
	}
	return s.Store.CommitCounts(ctx, w)
}

func TestAViralItemUsesEveryLaneOfASlowDatabase(t *testing.T) {
	t.Parallel()
	const lanes = 4
	cfg, ctx := configWith(t, 1), t.Context()
	cfg.Kafka.Partitions = config.Default().Kafka.Partitions
	cfg.Kafka.Stripes = config.Default().Kafka.Stripes
	cfg.Aggregate.Lanes = lanes
	slow := &slowWindows{want: lanes}
	p := start(t, cfg, tiers.Options{Serve: true}, func(s *tiers.Stores) {
		slow.Store = s.Databases[0].(*postgres.Store) //nolint:forcetypeassert // as opened
		s.Databases[0] = slow
	})
	require.NoError(t, settled(ctx, p))

	users := 0
	require.NoError(t, until(ctx, func() error {
		if slow.reached.Load() {
			return nil
		}
		next := make([]likes.Mutation, 50)
		for i := range next {
			users++
			next[i] = op(likes.Set, users, 1)
		}
		require.NoError(t, p.apply(ctx, next...))
		return errors.New("some lanes are idle")
	}))
	require.Equal(t, []int64{int64(users)}, p.counts(t, 1))
}

// slowPuts delays each write to the edge store.
type slowPuts struct{ store.Registers }

func (s slowPuts) Put(ctx context.Context, rs []store.SlotEdge, old ...likes.Register) error {
	_ = retry.Sleep(ctx, 500*time.Millisecond)
	return s.Registers.Put(ctx, rs, old...)
}

func TestASlowEdgeStoreDoesNotSplitTheWindows(t *testing.T) {
	t.Parallel()
	const rounds = 12 // enough for the width to reach its limit, if it followed the edge store
	cfg, ctx := configWith(t, 1), t.Context()
	cfg.Aggregate.Lanes = config.Default().Aggregate.Lanes
	p := start(t, cfg, tiers.Options{Serve: true}, func(s *tiers.Stores) {
		s.Registers = slowPuts{s.Registers}
	})

	for user := 1; user <= rounds; user++ {
		require.NoError(t, p.apply(ctx, op(likes.Set, user, 1)))
		require.NoError(t, settled(ctx, p))
	}
	require.Equal(t, []int64{rounds}, p.counts(t, 1))
	require.Less(t, p.Lanes(), cfg.Lanes())
}
