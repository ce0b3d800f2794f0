package containers

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/testcontainers/testcontainers-go"

	"likectl/testcontainers/support/porttest"
)

// StartDatacenters starts one Cassandra cluster with a node in each data centre. The nodes are on
// the machine's own network, at 127.0.0.1, 127.0.0.2 and so on.
func StartDatacenters(tb testing.TB, names ...string) []*Cassandra {
	tb.Helper()
	ports, err := porttest.Free(tb.Context(), 2+len(names))
	require.NoError(tb, err)
	hosts, nodes := make([]string, len(names)), make([]*Cassandra, len(names))
	for i := range names {
		hosts[i] = fmt.Sprint("127.0.0.", i+1)
	}
	for i, name := range names {
		addr := net.JoinHostPort(hosts[i], strconv.Itoa(ports[0]))
		env := cassandraOnHost(hosts[i], ports[0], ports[1], ports[2+i])
		// All are seeds, so none streams data or waits for the ring to settle.
		env["CASSANDRA_SEEDS"] = strings.Join(hosts[:i+1], ",")
		env["CASSANDRA_ENDPOINT_SNITCH"], env["CASSANDRA_DC"] = "GossipingPropertyFileSnitch", name
		env["CASSANDRA_TIER"] = "1" // several optimising compilers would leave the test no processor time
		nodes[i] = start(tb, func(ctx context.Context) (*Cassandra, error) {
			c, err := spec{}.runOnHost(ctx, cassandraImage, ports[:1], cassandraReady(addr), testcontainers.WithEnv(env))
			return &Cassandra{Container: c}, err
		})
		nodes[i].addr = addr
	}
	return nodes
}
