package containers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gocql/gocql"
	"github.com/testcontainers/testcontainers-go"

	"likectl/testcontainers/support/longtest"
	"likectl/testcontainers/support/porttest"
)

const cassandraImage = "cassandra:5.0"

// Cassandra is one real Cassandra node, data centre "datacenter1". Its heap is 512 MB.
type Cassandra struct {
	*Container
	keyspaces atomic.Int64
}

// StartCassandra starts a node for this test alone.
func StartCassandra(tb testing.TB) *Cassandra {
	tb.Helper()
	return start(tb, func(ctx context.Context) (*Cassandra, error) { return openCassandra(ctx, "") })
}

// SharedCassandra returns the package's node. Do not kill it, because it may forget its tables. It does not flush
// the schema after each change, since every test creates a keyspace.
func SharedCassandra(tb testing.TB) *Cassandra {
	tb.Helper()
	open := func(ctx context.Context) (*Cassandra, error) {
		return openCassandra(ctx, " -Dcassandra.test.flush_local_schema_changes=false -Dcassandra.unsafesystem=true")
	}
	return share(tb, kind[*Cassandra]{"cassandra", open, adoptCassandra})
}

func adoptCassandra(ctx context.Context, c *Container) (*Cassandra, error) {
	c.ready = cassandraReady(c.addr)
	s, err := cassandraConfig(c.addr).CreateSession()
	if err != nil {
		return nil, err
	}
	defer s.Close()
	names := s.Query("SELECT keyspace_name FROM system_schema.keyspaces").WithContext(ctx).Iter()
	for name := ""; err == nil && names.Scan(&name); {
		if !strings.HasPrefix(name, "system") {
			err = s.Query(`DROP KEYSPACE "` + name + `"`).WithContext(ctx).Exec()
		}
	}
	return &Cassandra{Container: c}, errors.Join(err, names.Close())
}

// cassandraReady opens a session: connections are refused or closed until the native transport serves.
func cassandraReady(addr string) func(context.Context) error {
	return func(context.Context) error {
		s, err := cassandraConfig(addr).CreateSession()
		if err == nil {
			s.Close()
		}
		return err
	}
}

func openCassandra(ctx context.Context, options string) (*Cassandra, error) {
	ports, err := porttest.Free(ctx, 3)
	if err != nil {
		return nil, err
	}
	env := cassandraOnHost("127.0.0.1", ports[0], ports[1], ports[2])
	env["JVM_EXTRA_OPTS"] += options
	c, err := run(ctx, spec{
		image: cassandraImage, hostPorts: ports, onHost: true, data: "/var/lib/cassandra",
		options: []testcontainers.ContainerCustomizer{testcontainers.WithEnv(env)},
		ready:   cassandraReady(loopback(ports[0])),
	})
	if err != nil {
		return nil, err
	}
	return &Cassandra{Container: c}, nil
}

// cassandraTuning makes a node small, quick to start, and patient with a busy machine.
func cassandraTuning() string {
	options := " -Dcassandra.ring_delay_ms=100 -Dcassandra.skip_wait_for_gossip_to_settle=0 -Dcassandra.superuser_setup_delay_ms=0"
	settings := []string{
		"num_tokens=1", "commitlog_segment_size=8MiB", "concurrent_reads=8", "concurrent_writes=64", "concurrent_counter_writes=4",
		"key_cache_size=0MiB", "counter_cache_size=0MiB", "memtable_heap_space=64MiB", "memtable_offheap_space=64MiB",
		"read_request_timeout=10s", "write_request_timeout=10s",
	}
	return options + " -Dcassandra.settings." + strings.Join(settings, " -Dcassandra.settings.")
}

func cassandraEnv(host, options string) map[string]string {
	return map[string]string{
		"CASSANDRA_BROADCAST_RPC_ADDRESS": host, // the address advertised to clients, who keep their original port
		"MAX_HEAP_SIZE":                   "512M",
		// The substitute image leaves out the optimising compiler, which pays only in long runs.
		"CASSANDRA_TIER": longtest.Pick("1", "4"),
		"HEAP_NEWSIZE":   "128M", // the official image wants both
		// Both images sync their commit log every 10 s, which likectl refuses.
		"JVM_EXTRA_OPTS": "-Dcassandra.config.allow_system_properties=true -Dcassandra.settings.commitlog_sync=batch " +
			"-Dcassandra.settings.commitlog_sync_period=0ms" + cassandraTuning() + options,
	}
}

// cassandraOnHost configures a node on the machine's own network.
func cassandraOnHost(host string, native, storage, jmx int) map[string]string {
	env := cassandraEnv(host, fmt.Sprintf(
		" -Dcassandra.settings.rpc_address=%s -Dcassandra.native_transport_port=%d -Dcassandra.storage_port=%d -Dcassandra.jmx.local.port=%d",
		host, native, storage, jmx))
	env["CASSANDRA_LISTEN_ADDRESS"] = host
	return env
}

func cassandraConfig(addr string) *gocql.ClusterConfig {
	host, port, _ := net.SplitHostPort(addr)
	config := gocql.NewCluster(host)
	config.Port, _ = strconv.Atoi(port)
	config.ConnectTimeout, config.Timeout = 5*time.Second, callPatience
	config.Logger = slog.NewLogLogger(slog.DiscardHandler, 0) // it reports every refused attempt while the node starts
	return config
}

// Keyspace creates a keyspace (replication factor 1) for this test, drops it afterwards, and returns its name.
func (c *Cassandra) Keyspace(tb testing.TB) string {
	tb.Helper()
	name := fmt.Sprintf("test_%d", c.keyspaces.Add(1))
	c.exec(tb, "CREATE KEYSPACE "+name+" WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
	tb.Cleanup(func() { c.exec(tb, "DROP KEYSPACE "+name) })
	return name
}

func (c *Cassandra) exec(tb testing.TB, statement string) {
	tb.Helper()
	call(tb, statement, func(ctx context.Context) error {
		s, err := cassandraConfig(c.Addr()).CreateSession()
		if err != nil {
			return err
		}
		defer s.Close()
		return s.Query(statement).WithContext(ctx).Exec()
	})
}
