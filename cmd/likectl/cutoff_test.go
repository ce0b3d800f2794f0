package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
)

func TestAReplicaThatReceivesNothingStopsListing(t *testing.T) {
	t.Parallel()
	const likers = "/v1/likers?item_type=post&item_id=1"
	const file = "postgres: {dsn: %q, replica_dsn: %q}\nredis: {addrs: [%q]}\nvisibility: {stale: 2s}"
	primary := containers.StartHostPostgres(t)
	proxy := containers.NewProxy(t, primary.Addr())
	dsn := strings.Replace(primary.DSN("postgres"), primary.Addr(), proxy.Addr(), 1)
	s, _ := onPostgres(t, "", dsn, "")
	standby := primary.StartStandby(t).Standby
	s.tier = 2
	s.restartWith(fmt.Sprintf(file, dsn, standby.DSN("postgres"), containers.StartRedis(t).Addr()))
	s.like("4242", "1")
	s.until(`"4242"`, "GET", likers, "")

	proxy.Down(t)
	_, err := standby.Exec(t.Context(), "psql", standby.DSN("postgres"), "-c", "select pg_wal_replay_pause()")
	require.NoError(t, err)
	s.until("503 Service Unavailable", "GET", likers, "")
	s.awaitLog(s.log, "received nothing")
}
