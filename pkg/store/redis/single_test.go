package redis_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
)

func TestAStandaloneServerIsNotAskedForSlotsAgain(t *testing.T) {
	server := containers.SharedRedis(t)
	s := openHosted(t, patient(server.Addr()))
	require.NoError(t, s.Ping(t.Context()))
	admin := direct(t, server.Addr())
	require.NoError(t, admin.ConfigResetStat(t.Context()).Err())
	for range 5 {
		_, err := s.Inspect(t.Context()) // reloads the slot map
		require.NoError(t, err)
	}
	stats := admin.Info(t.Context(), "commandstats").Val()
	require.Contains(t, stats, "cmdstat_time")
	require.NotContains(t, stats, "cmdstat_cluster")
}
