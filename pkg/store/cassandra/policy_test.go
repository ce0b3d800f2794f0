package cassandra

import (
	"testing"
	"time"

	"github.com/gocql/gocql"
	"github.com/stretchr/testify/require"
)

func TestAnEmptyTokenRingHasNoHost(t *testing.T) {
	cluster, err := clusterConfig(Config{Addrs: []string{"127.0.0.1:9042"}, Keyspace: "likes", Datacenter: "here", Timeout: time.Second}, "likes")
	require.NoError(t, err)
	policy, session := cluster.PoolConfig.HostSelectionPolicy, new(gocql.Session)
	policy.Init(session)
	policy.SetPartitioner("org.apache.cassandra.dht.Murmur3Partitioner")
	require.Nil(t, policy.Pick(session.Query("").RoutingKey([]byte{1}))())
}

func TestGroupCommitIsDurableOnlyOnCassandra(t *testing.T) {
	found, c := Found{CommitLog: "group", Replication: map[string]string{"here": "3"}}, Config{Datacenter: "here"}
	require.NoError(t, found.Refusal(c))
	found.scylla = true
	require.ErrorContains(t, found.Refusal(c), "commitlog_sync: group")
	found.CommitLog = "batch"
	require.NoError(t, found.Refusal(c))
}
