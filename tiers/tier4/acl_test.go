package tier4_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	containers "likectl/testcontainers"
	"likectl/tiers"
)

func TestItServesWithoutTheRedisRightsForFilters(t *testing.T) {
	t.Parallel()
	const denied = "--user default on nopass ~* &* +@all -strlen -getrange -setrange -append -rename -expire"
	cfg, ctx := configWith(t, 1), t.Context()
	cfg.Redis.Addrs = []string{containers.StartRedis(t, strings.Fields(denied)...).Addr()}
	p := start(t, cfg, tiers.Options{Serve: true})
	for range 2 {
		require.NoError(t, p.Service.Apply(ctx, []likes.Mutation{op(likes.Set, 1, 1)})[0].Err)
		require.NoError(t, settled(ctx, p))
		require.EqualValues(t, 1, p.Service.Counts(ctx, likes.Likes, []likes.Item{post(1)}, nil)[0].N)
	}
	_, bytes := p.FilterSize()
	require.Zero(t, bytes)
}
