package tier4_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/tiers"
)

// heldWindows keeps the windows that change a count waiting until released is closed.
type heldWindows struct {
	*postgres.Store
	waiting  *atomic.Int64
	released chan struct{}
}

func (h heldWindows) CommitCounts(ctx context.Context, w store.CountWindow) (store.Committed, error) {
	if len(w.Deltas) > 0 {
		h.waiting.Add(1)
		<-h.released
	}
	return h.Store.CommitCounts(ctx, w)
}

func TestAViralItemUsesEveryLane(t *testing.T) {
	t.Parallel()
	const lanes, users = 4, 200
	cfg, ctx := configWith(t, 1), t.Context()
	cfg.Kafka.Partitions = config.Default().Kafka.Partitions
	cfg.Kafka.Stripes = config.Default().Kafka.Stripes
	cfg.Aggregate.Lanes = lanes
	held := heldWindows{waiting: new(atomic.Int64), released: make(chan struct{})}
	p := start(t, cfg, tiers.Options{Serve: true}, func(s *tiers.Stores) {
		held.Store = s.Databases[0].(*postgres.Store) //nolint:forcetypeassert // as opened
		s.Databases[0] = held
	})
	require.NoError(t, settled(ctx, p))

	all := make([]likes.Mutation, users)
	for user := range all {
		all[user] = op(likes.Set, 1+user, 1)
	}
	err := p.apply(ctx, all...)
	if err == nil {
		err = until(ctx, func() error {
			if n := held.waiting.Load(); n != lanes {
				return fmt.Errorf("%d windows are in flight", n)
			}
			return nil
		})
	}
	close(held.released)
	require.NoError(t, err)
	require.Equal(t, []int64{users}, p.counts(t, 1))
}
