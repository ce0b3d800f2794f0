package balancetest_test

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/client"
	"likectl/pkg/likes"
	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// pg_upgrade sets the timeline back, and Redis still holds entries from before it. They must not
// win over what is written afterwards, whether an instance is restarted or not.
func TestTier2ThroughAnUpgradeOfPostgres(t *testing.T) {
	longtest.Only(t, "outages2")
	server := containers.StartPromoted(t)
	f := start2(t, fleet.Build(t), server.DSN, containers.StartRedisCluster(t))
	item := likes.Item{Type: 1, ID: 1}
	change := func(op likes.Op, user likes.UserID, want int64) {
		t.Helper()
		for _, s := range f.servers {
			api, err := client.Open(t.Context(), client.Default(s.URL, client.Static(f.service)))
			require.NoError(t, err)
			defer api.Close()
			require.NoError(t, until(t.Context(), func(ctx context.Context) error {
				return api.Apply(ctx, []likes.Mutation{{Op: op, Edge: likes.Edge{Counter: likes.Likes, Item: item, User: user}}})[0].Err
			}))
			require.NoError(t, f.settled(t.Context()))
			var count likes.Count
			var has likes.Membership
			require.NoError(t, until(t.Context(), func(ctx context.Context) error {
				count, has = api.Counts(ctx, likes.Likes, []likes.Item{item}, nil)[0], api.Has(ctx, likes.Likes, user, []likes.Item{item}, nil)[0]
				return errors.Join(count.Err, has.Err)
			}))
			require.Equal(t, want, count.N)
			require.Equal(t, op == likes.Set, has.Liked)
		}
	}
	change(likes.Set, 1, 1)
	change(likes.Set, 2, 2)
	server.Upgrade(t)
	require.NoError(t, errors.Join(f.servers[0].Stop(), f.servers[0].Start(t.Context())))
	change(likes.Clear, 1, 1)
	change(likes.Set, 3, 2)
	change(likes.Set, 4, 3)
}
