package tiers

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/sharding/shard"
	"likectl/tiers/tier3"
)

func TestLoggingKeepsTheCallersRegainedHook(t *testing.T) {
	tier := &Tier{log: slog.New(slog.DiscardHandler)}
	var got int
	hooks := tier3.AggregatorHooks{Regained: func(cluster int, _ shard.Set) { got = cluster }}
	tier.withLogging(hooks).Regained(3, shard.Set{})
	require.Equal(t, 3, got)
	tier.withLogging(tier3.AggregatorHooks{}).Regained(3, shard.Set{})
}
