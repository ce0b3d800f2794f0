package balancetest_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/access/auth"
	containers "likectl/testcontainers"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// TestTier2UnderOverload has an instance, its database and its cache together on half a
// processor. It takes two minutes, and what it measures is tier 1's too: it runs at night.
func TestTier2UnderOverload(t *testing.T) {
	longtest.Only(t, "timing")
	pg, cache := containers.StartPostgres(t), containers.StartRedis(t)
	data := t.TempDir()
	env := []string{"LIKECTL_POSTGRES_DSN=" + pg.Database(t), "LIKECTL_REDIS_ADDRS=" + cache.Addr()}
	likectl := fleet.Program{Bin: fleet.Build(t), Env: env}
	likectl.Run(t, "schema", "up", "--data", data)
	server := likectl.Serve(t, "--tier", "2", "--data", data)
	pg.Confine(t, 0.5, server.PID(), cache.PID(t))
	tiertest.Overload(t, tiertest.OverloadTarget{LikeLoad: likesOn(t, server, data), Server: server})
}

// TestTier3UnderOverload has an instance that counts too, the log, a database and the
// cache together on half a processor.
func TestTier3UnderOverload(t *testing.T) {
	longtest.Only(t, "timing")
	pg, cache, broker := containers.StartPostgres(t), containers.StartRedis(t), containers.StartKafka(t)
	data := t.TempDir()
	env := []string{
		"LIKECTL_POSTGRES_DSN=" + pg.Database(t), "LIKECTL_REDIS_ADDRS=" + cache.Addr(), "LIKECTL_KAFKA_ADDRS=" + broker.Addr(),
		"LIKECTL_TIER=3", "LIKECTL_KAFKA_PARTITIONS=8", "LIKECTL_KAFKA_REPLICATION=1", "LIKECTL_KAFKA_MIN_ISR=1",
	}
	likectl := fleet.Program{Bin: fleet.Build(t), Env: env}
	likectl.Run(t, "schema", "up", "--data", data)
	server := likectl.Serve(t, "--data", data)
	pg.Confine(t, 0.5, server.PID(), cache.PID(t), broker.PID(t))
	tiertest.Overload(t, tiertest.OverloadTarget{LikeLoad: likesOn(t, server, data), Server: server})
}

// likesOn returns a load of likes on a server with the secret of a data folder.
func likesOn(t *testing.T, server *fleet.Server, data string) tiertest.LikeLoad {
	t.Helper()
	tokens := fleet.SecretOf(t, data).Tokens(t)
	token, err := tokens.Mint(1, auth.Service, time.Hour)
	require.NoError(t, err)
	return tiertest.LikeLoad{Host: strings.TrimPrefix(server.URL, "http://"), Token: token}
}
