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

// plainNode is the configuration of a node, given its address, the seeds and its token.
const plainNode = `
listen_address: %s
seed_provider: [{class_name: org.apache.cassandra.locator.SimpleSeedProvider, parameters: [{seeds: '%s'}]}]
num_tokens: 1
initial_token: %d
partitioner: org.apache.cassandra.dht.Murmur3Partitioner
endpoint_snitch: SimpleSnitch
`

// securedNode adds logins and TLS.
const securedNode = plainNode + `default_keyspace_rf: 3 # so that logins survive a node too
authenticator: PasswordAuthenticator
authorizer: CassandraAuthorizer
client_encryption_options:
  enabled: true
  optional: false
  require_client_auth: true
  ssl_context_factory: {class_name: org.apache.cassandra.security.PEMBasedSslContextFactory, parameters: {}}
  keystore: /tmp/both.pem
  truststore: /tmp/cert.pem
`

// StartSecuredCassandra starts three nodes of one data centre at 127.0.0.1 to 127.0.0.3. They require
// TLS, a client certificate and a login. The role cassandra, with that password, appears a little later.
func StartSecuredCassandra(tb testing.TB, c Certificate) []*Container {
	tb.Helper()
	hosts := []string{"127.0.0.1", "127.0.0.2", "127.0.0.3"}
	ports, err := porttest.Free(tb.Context(), 2+len(hosts))
	require.NoError(tb, err)
	nodes := make([]*Container, len(hosts))
	for i, host := range hosts {
		env := cassandraOnHost(host, ports[0], ports[1], ports[2+i])
		env["JVM_EXTRA_OPTS"] += " -Dcassandra.config=file:///tmp/node.yaml -Dcassandra.superuser_setup_delay_ms=2000 -Dcassandra.auth_bcrypt_gensalt_log2_rounds=4"
		env["CASSANDRA_TIER"] = "1"
		config := fmt.Sprintf(securedNode, host, strings.Join(hosts[:i+1], ","), int64(i-1)*(1<<64/3))
		addr := net.JoinHostPort(host, strconv.Itoa(ports[0]))
		nodes[i] = start(tb, func(ctx context.Context) (*Container, error) {
			return spec{}.runOnHost(ctx, cassandraImage, ports[:1], func(ctx context.Context) error { return c.handshake(ctx, addr) }, testcontainers.WithEnv(env), c.files(),
				testcontainers.WithFiles(testcontainers.ContainerFile{Reader: strings.NewReader(config), ContainerFilePath: "/tmp/node.yaml", FileMode: 0o644}))
		})
		nodes[i].addr = addr
	}
	return nodes
}

// StartCassandraPair starts two nodes of one data centre at 127.0.0.1 and 127.0.0.2.
func StartCassandraPair(tb testing.TB) []*Cassandra {
	tb.Helper()
	hosts := []string{"127.0.0.1", "127.0.0.2"}
	ports, err := porttest.Free(tb.Context(), 2+len(hosts))
	require.NoError(tb, err)

	nodes := make([]*Cassandra, 0, len(hosts))
	for i, host := range hosts {
		env := cassandraOnHost(host, ports[0], ports[1], ports[2+i])
		env["JVM_EXTRA_OPTS"] += " -Dcassandra.config=file:///tmp/node.yaml"
		env["CASSANDRA_TIER"] = "1"
		config := fmt.Sprintf(plainNode, host, strings.Join(hosts[:i+1], ","), int64(i)*(1<<62))
		file := testcontainers.ContainerFile{Reader: strings.NewReader(config), ContainerFilePath: "/tmp/node.yaml", FileMode: 0o644}
		addr := net.JoinHostPort(host, strconv.Itoa(ports[0]))

		node := start(tb, func(ctx context.Context) (*Container, error) {
			return spec{}.runOnHost(ctx, cassandraImage, ports[:1], cassandraReady(addr), testcontainers.WithEnv(env), testcontainers.WithFiles(file))
		})
		node.addr = addr
		nodes = append(nodes, &Cassandra{Container: node})
	}
	return nodes
}
