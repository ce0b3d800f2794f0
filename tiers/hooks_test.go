package tiers

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/sharding/shard"
	"likectl/tiers/internal/logtier"
)

func TestLoggingKeepsTheCallersRegainedHook(t *testing.T) {
	tier := &Tier{log: slog.New(slog.DiscardHandler)}
	var got int
	hooks := logtier.AggregatorHooks{Regained: func(cluster int, _ shard.Set) { got = cluster }}
	tier.withLogging(hooks).Regained(3, shard.Set{})
	require.Equal(t, 3, got)
	tier.withLogging(logtier.AggregatorHooks{}).Regained(3, shard.Set{})
}
