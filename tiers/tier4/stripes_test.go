package tier4_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/postgres"
	"likectl/tiers"
)

// While a dead aggregator holds one stripe's lease, the others are counted. The sum may then be a
// value that the count never had, but it must not claim to be newer than the operation that it lacks.
func TestACountIsAsOldAsItsSlowestStripe(t *testing.T) {
	t.Parallel()
	cfg, ctx := newConfig(t), t.Context()
	p := start(t, cfg, tiers.Options{Serve: true})
	first, held := op(likes.Set, 1, 1), op(likes.Set, 2, 1)
	for cfg.Layout().Partition(held.Edge) == cfg.Layout().Partition(first.Edge) {
		held.Edge.User++
	}
	require.NoError(t, p.apply(ctx, first))
	require.Equal(t, []int64{1}, p.counts(t, 1))
	lease := func(seconds int) {
		require.NoError(t, execute(ctx, cfg, post(1), "update likectl_log set member = 'dead', epoch = epoch + 1, until = now() + $1::int * interval '1s' where partition = $2",
			seconds, cfg.Layout().Partition(held.Edge)))
	}
	lease(59) // a longer lease is not believed
	require.NoError(t, p.apply(ctx, held))
	acknowledged := time.Now()
	require.NoError(t, p.apply(ctx, op(likes.Clear, 1, 1))) // the true count was 1, 2, 1
	require.NoError(t, until(ctx, func() error {
		c := p.Service.Counts(ctx, likes.Likes, []likes.Item{post(1)}, nil)[0]
		require.False(t, c.AsOf.After(acknowledged), "%+v", c)
		if c.Err != nil || c.N != 0 || c.Source != likes.FromStale {
			return fmt.Errorf("want 0, marked stale: %+v", c)
		}
		return nil
	}))
	lease(0)
	require.Equal(t, []int64{1}, p.counts(t, 1))
}

// unswept is a database whose last scan of dirty rows came just too early.
type unswept struct{ *postgres.Store }

func (unswept) Dirty(context.Context, time.Duration, int) ([]store.Dirty, error) { return nil, nil }

func TestALikeThatIsCountedInANewShardReplacesTheCachedCount(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	p := start(t, configWith(t, 1), tiers.Options{Serve: true}, func(s *tiers.Stores) {
		s.Databases[0] = unswept{s.Databases[0].(*postgres.Store)} //nolint:forcetypeassert // as opened
	})
	for n := 1; n <= 4; n++ {
		require.NoError(t, p.apply(ctx, op(likes.Set, n, 1)))
		acknowledged := time.Now()
		require.NoError(t, until(ctx, func() error {
			c := p.Service.Counts(ctx, likes.Likes, []likes.Item{post(1)}, nil)[0]
			if !c.AsOf.After(acknowledged) {
				return fmt.Errorf("older than the like: %+v", c)
			}
			require.EqualValues(t, n, c.N)
			return nil
		}))
		require.NoError(t, until(ctx, func() error { _, err := p.Shards.Reshard(ctx, key(1), n%2 == 1); return err }))
	}
}

func TestMoreStripesThanPartitionsAreRefused(t *testing.T) {
	t.Parallel()
	cfg, p := newConfig(t), &process{}
	p.openStores(t, cfg)
	defer func() { require.NoError(t, p.close(t.Context())) }()
	cfg.Kafka.Stripes = 2 * cfg.Kafka.Partitions
	_, err := tiers.Open(t.Context(), cfg, p.stores, tiers.Options{Serve: true, Log: quiet})
	require.ErrorContains(t, err, "16 stripes")
}

// slowRegisters take longer than the default limit of a read.
type slowRegisters struct{ store.Registers }

func (r slowRegisters) GetOfUser(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error {
	return errors.Join(retry.Sleep(ctx, 2100*time.Millisecond), r.Registers.GetOfUser(ctx, c, user, items, out))
}

func TestAReadWaitsForTheConfiguredTimeout(t *testing.T) {
	t.Parallel()
	cfg, p := newConfig(t), &process{}
	p.openStores(t, cfg)
	defer func() { require.NoError(t, p.close(t.Context())) }()
	cfg.Filter.Enabled, p.stores.Registers = false, slowRegisters{p.stores.Registers}
	tier, err := tiers.Open(t.Context(), cfg, p.stores, tiers.Options{Serve: true, Log: quiet})
	require.NoError(t, err)
	p.opened.Push("tier", tier.Close)
	require.NoError(t, tier.Service.Has(t.Context(), likes.Likes, 1, []likes.Item{post(1)}, nil)[0].Err)
}
