package tier4_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/tiers"
)

func TestACommandAppliesTheLogOnceTheLastAggregatorIsGone(t *testing.T) {
	t.Parallel()
	cfg, ctx := configWith(t, 1), t.Context()
	cfg.Aggregate.Life = 30 * time.Second // a stall of the machine must not end a lease
	first := start(t, cfg, tiers.Options{})
	importLike(ctx, t, first, 1)
	importer := start(t, cfg, tiers.Options{})
	eraser := start(t, cfg, tiers.Options{})

	importLike(ctx, t, importer, 2)
	require.Len(t, leaseHolders(t, importer, cfg.Kafka.Topic), 1, "a command leaves the log to a running aggregator")

	require.NoError(t, first.close(ctx))
	importLike(ctx, t, importer, 3)
	require.EqualValues(t, 3, storedCount(t, importer))

	require.NoError(t, importer.close(ctx))
	eraser.erase(t, 2, 0)
	require.EqualValues(t, 2, storedCount(t, eraser))
}

func importLike(ctx context.Context, t *testing.T, command *process, user int) {
	t.Helper()
	like := op(likes.Set, user, 1)
	like.Fixed = likes.ClockAt(time.Now().Add(-time.Hour), 0)
	require.NoError(t, command.apply(ctx, like))
}

func storedCount(t *testing.T, p *process) int64 {
	t.Helper()
	var rows [1]store.CountRow
	require.NoError(t, p.Store.Counts(t.Context(), likes.Likes, []likes.Item{post(1)}, rows[:]))
	return rows[0].N
}

func leaseHolders(t *testing.T, p *process, topic string) map[string]bool {
	t.Helper()
	leases, err := p.stores.Databases[0].Progress(t.Context(), topic)
	require.NoError(t, err)
	holders := map[string]bool{}
	for _, lease := range leases {
		holders[lease.Member] = true
	}
	return holders
}
