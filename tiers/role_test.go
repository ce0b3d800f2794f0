package tiers

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/redis"
	"likectl/pkg/store/redis/substitute"
	"likectl/testcontainers/support/configtest"
)

func TestNoCountIsKeptAcrossAnotherTiersWrites(t *testing.T) {
	t.Parallel()
	server, err := substitute.Start(t.Context())
	require.NoError(t, err)
	defer server.Close()
	cfg := configtest.Redis(server.Addr())
	cfg.Timeout = time.Minute
	cache, err := redis.Open(t.Context(), cfg)
	require.NoError(t, err)
	defer func() { require.NoError(t, cache.Close()) }()
	tier, cursor := new(Tier), ""
	complete := func() (is bool) {
		_, cursor, is, _ = roleCache{cache, &tier.role}.Changes(t.Context(), cursor)
		return is
	}
	require.Eventually(t, complete, time.Minute, 100*time.Millisecond)
	tier.SetRole(Mixed)
	tier.SetRole(Alone)
	require.False(t, complete(), "both changes fell between two polls")
	require.Eventually(t, complete, time.Minute, time.Millisecond)
	tier.SetRole(Mixed)
	for range 3 {
		require.False(t, complete())
	}
}
