package redis_test

import (
	"crypto/rand"
	"testing"

	driver "github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	containers "likectl/testcontainers"
)

func TestARefusedLoginFailsEveryCall(t *testing.T) {
	ctx, addr := t.Context(), containers.SharedRedis(t).Addr()
	admin, c := direct(t, addr), config(addr)
	c.Username, c.Password = rand.Text(), "old"
	require.NoError(t, admin.ACLSetUser(ctx, c.Username, "on", ">old", "~*", "+@all").Err())
	s := settled(t, c)
	require.NoError(t, admin.ACLSetUser(ctx, c.Username, "resetpass", ">new").Err())
	require.NoError(t, admin.ClientKillByFilter(ctx, "USER", c.Username).Err())

	keys, out := []store.CacheKey{edge(1, 7)}, make([]error, 1)
	for range 3 { // the first call may find a closed connection
		require.Error(t, s.Evict(ctx, []string{c.Prefix}, keys))
	}
	s.TakeLeases(ctx, newMark(), keys, out)
	require.ErrorIs(t, out[0], likes.ErrUnavailable)
	require.ErrorContains(t, s.get(keys...)[0].Err, "WRONGPASS")
	_, _, _, err := s.Changes(ctx, "")
	require.ErrorContains(t, err, "WRONGPASS")
	set := driver.NewCmd(ctx, "set", c.Prefix, 1)
	s.Send(ctx, []string{c.Prefix}, []driver.Cmder{set})
	require.ErrorContains(t, set.Err(), "WRONGPASS")
}
