package service

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/migrate"
	"likectl/migrate/planner"
	"likectl/pkg/config"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// After a cutover, the feed and the top lists run on the target, which may lack a like that the source has reported.
func TestTheFeedReadsTheCountsOfTheTierThatItFollows(t *testing.T) {
	for from, to := range map[int]int{3: 4, 4: 3} {
		ctx := t.Context()
		cfg, err := config.Load("", map[string]any{"data": t.TempDir(), "tier": from, "embedded": true, "kafka.partitions": 2, "kafka.stripes": 2, "kafka.timeout": "30s"})
		require.NoError(t, err)
		started := func(assembly *Assembly, err error) *Assembly {
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, assembly.Close(context.WithoutCancel(ctx))) })
			_, err = assembly.StartProbes(ctx, assembly.log)
			require.NoError(t, err)
			return assembly
		}
		source := started(Assemble(ctx, cfg, Options{Serve: true}))
		edge := likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}, User: 1}
		require.NoError(t, source.Apply(ctx, []likes.Mutation{{Op: likes.Set, Edge: edge, Fixed: likes.ClockAt(time.Now(), 0)}})[0].Err)
		require.NoError(t, source.Barrier(ctx))

		cfg.Tier, cfg.Kafka.Topic = to, "target"
		side := planner.SideOf(cfg)
		side.Generation = 1
		source.Migration.Follow(&migrate.Record{Version: 1, Route: []migrate.Side{source.Migration.Side, side}, Step: migrate.Switched})
		target := started(source.OpenSide(ctx, cfg, side, Options{Serve: true}))
		counts, err := target.ChangeFeed().NewFeed().Counts(ctx, []store.Key{store.KeyOf(edge)})
		require.NoError(t, err)
		require.Equal(t, []int64{1}, counts, "from tier %d", from)
	}
}
