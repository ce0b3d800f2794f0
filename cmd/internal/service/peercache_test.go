package service

import (
	"context"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/service/backlogs"
	"likectl/migrate/planner"
	"likectl/pkg/config"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
	"likectl/tiers"
	"likectl/tiers/tier5"
)

func TestMain(m *testing.M) { containers.Main(m) }

func TestVerifySearchesAnotherRegionsRedis(t *testing.T) {
	ctx, cfg, server := t.Context(), config.Default(), containers.StartRedis(t)
	open := func(name string, redis ...string) *Assembly {
		dsn := containers.SharedPostgres(t).MigratedDatabase(t, "likectl_schema", postgres.SchemaUp)
		region := config.Region{Name: name, Postgres: []config.Secret{config.Secret(dsn)}, Redis: redis}
		cfg.Regions = append(cfg.Regions, region)
		opened, err := OpenStores(ctx, cfg.In(region), planner.Databases, nil)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, opened.Close(context.Background())) })
		return opened
	}
	far := open("far", server.Addr())
	own := open("own")
	own.Tier = new(tiers.Tier) // a search needs only the stores
	own.Regions.addPeers()
	own.derived = own.newCopies(&backlogs.Waiter{Upstream: &backlogs.Upstream{Peers: &own.Regions.peers}})
	there, err := own.derived.InPeer(ctx, &tier5.Peer{Name: "far", Open: func(context.Context) (*tier5.Stores, error) { return far.Databases.Region(), nil }})
	require.NoError(t, err)

	cache := redis.NewClient(&redis.Options{Addr: server.Addr()})
	defer func() { require.NoError(t, cache.Close()) }()
	require.NoError(t, cache.MSet(ctx, "r:e:1:1:5:7", "", "u:7", "", "u:8", "").Err())
	require.NoError(t, there.Search(ctx, 7))
	require.Equal(t, []string{"u:8"}, cache.Keys(ctx, "*").Val())

	server.Kill(t)
	require.ErrorContains(t, there.Search(ctx, 7), "was not searched")
}
