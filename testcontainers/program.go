package containers

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/client"
	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/exec"

	"likectl/testcontainers/support/porttest"
)

// These servers are for benchmarks. They use the host network, because Docker's port proxy would cost as much CPU as
// the server. The caller must close them.

// OpenPostgres is [StartPostgres] for a program.
func OpenPostgres(ctx context.Context, settings ...string) (*Postgres, error) {
	return openPostgresWith(ctx, spec{}, settings)
}

// openPostgresWith completes a spec that has only a server's disk or limits.
func openPostgresWith(ctx context.Context, s spec, settings []string) (*Postgres, error) {
	ports, err := porttest.Free(ctx, 1)
	if err != nil {
		return nil, err
	}

	listen := []string{"listen_addresses=127.0.0.1", "port=" + strconv.Itoa(ports[0])}
	c, err := s.runOnHost(ctx, postgresImage, ports, postgresReady(ports[0]),
		testcontainers.WithEnv(map[string]string{"POSTGRES_PASSWORD": "likectl"}),
		testcontainers.WithCmd(postgresCommand(append(listen, settings...))...))
	return &Postgres{Container: c, templates: make(map[string]bool)}, err
}

// OpenRedis is [StartRedis] for a program.
func OpenRedis(ctx context.Context, args ...string) (*Redis, error) {
	return openRedisWith(ctx, spec{}, args...)
}

func openRedisWith(ctx context.Context, s spec, args ...string) (*Redis, error) {
	ports, err := porttest.Free(ctx, 1)
	if err != nil {
		return nil, err
	}
	command := append([]string{"redis-server", "--bind", "127.0.0.1", "--port", strconv.Itoa(ports[0]), "--save", ""}, args...)
	c, err := s.runOnHost(ctx, redisImage, ports, redisReady(ports[0]), testcontainers.WithCmd(command...))
	return &Redis{c}, err
}

// OpenKafka is [StartKafka] for a program. The broker keeps its partitions while it is frozen.
func OpenKafka(ctx context.Context) (*Kafka, error) {
	ports, err := porttest.Free(ctx, 3)
	if err != nil {
		return nil, err
	}
	addr := loopback(ports[0])
	env := kafkaEnv(addr, loopback(ports[1]), loopback(ports[2]), time.Hour)
	// Kafka's own defaults. Those of the substitute image only make it start fast.
	env["KAFKA_HEAP_OPTS"] = "-Xmx1G -Xms1G"
	env["KAFKA_JVM_PERFORMANCE_OPTS"] = "-XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35"
	c, err := spec{}.runOnHost(ctx, kafkaImage, ports, func(ctx context.Context) error { return kafkaReady(ctx, addr) }, testcontainers.WithEnv(env))
	return &Kafka{Container: c}, err
}

// OpenCassandra is [StartCassandra] for a program. The node has a heap of 2 GB and Java's optimising compiler.
func OpenCassandra(ctx context.Context) (*Cassandra, error) {
	// These are Cassandra's defaults for this heap. With the small ones of the substitute image it would compact all the time.
	return openCassandraWith(ctx, spec{}, "memtable_heap_space=512MiB", "memtable_offheap_space=512MiB", "key_cache_size=100MiB")
}

// openCassandraWith completes a spec that has only a server's disk. Settings are "name=value" as in cassandra.yaml.
func openCassandraWith(ctx context.Context, s spec, settings ...string) (*Cassandra, error) {
	ports, err := porttest.Free(ctx, 3)
	if err != nil {
		return nil, err
	}

	env := cassandraOnHost("127.0.0.1", ports[0], ports[1], ports[2])
	env["MAX_HEAP_SIZE"], env["CASSANDRA_TIER"] = "2G", "4"
	advised := []string{"commitlog_sync=group", "commitlog_sync_group_window=2ms"} // see docs/stores.md#cassandra
	for _, setting := range append(advised, settings...) {
		env["JVM_EXTRA_OPTS"] += " -Dcassandra.settings." + setting
	}

	c, err := s.runOnHost(ctx, cassandraImage, ports, cassandraReady(loopback(ports[0])), testcontainers.WithEnv(env))
	return &Cassandra{Container: c}, err
}

// runOnHost starts a server on the machine's own network.
func (s spec) runOnHost(ctx context.Context, image string, ports []int, ready func(context.Context) error, options ...testcontainers.ContainerCustomizer) (*Container, error) {
	s.image, s.hostPorts, s.onHost, s.ready, s.options = image, ports, true, ready, options
	return run(ctx, s)
}

// StartAgain is [Container.Start] for programs.
func (c *Container) StartAgain(ctx context.Context) error {
	if _, err := c.docker.ContainerStart(ctx, c.tc.GetContainerID(), client.ContainerStartOptions{}); err != nil {
		return err
	}
	return c.waitReady(ctx)
}

// Freeze is [Container.Pause] for programs.
func (c *Container) Freeze(ctx context.Context) error {
	_, err := c.docker.ContainerPause(ctx, c.tc.GetContainerID(), client.ContainerPauseOptions{})
	return err
}

// Thaw is [Container.Unpause] for programs.
func (c *Container) Thaw(ctx context.Context) error {
	_, err := c.docker.ContainerUnpause(ctx, c.tc.GetContainerID(), client.ContainerUnpauseOptions{})
	return err
}

// Close kills the server and removes all that it stored.
func (c *Container) Close() error { return c.remove() }

// ProcessID is [Container.PID] for programs.
func (c *Container) ProcessID(ctx context.Context) (int, error) {
	state, err := c.state(ctx)
	if err != nil {
		return 0, err
	}
	return state.Pid, nil
}

// IP returns the server's address on Docker's own network: packets to it do not pass the proxy that published ports pass.
func (c *Container) IP(ctx context.Context) (string, error) { return c.tc.ContainerIP(ctx) }

// Exec runs a command inside the container and returns what it printed to its standard output and error. A command that
// ends with another code than 0 is an error.
func (c *Container) Exec(ctx context.Context, command ...string) (string, error) {
	code, out, err := c.tc.Exec(ctx, command, exec.Multiplexed())
	if err != nil {
		return "", fmt.Errorf("run %s in the container: %w", command[0], err)
	}
	text, err := io.ReadAll(out)
	if err == nil && code != 0 {
		err = fmt.Errorf("%s in the container ended with code %d: %s", command[0], code, strings.TrimSpace(string(text)))
	}
	return string(text), err
}

// Copy writes a file into the container, readable for everybody.
func (c *Container) Copy(ctx context.Context, path string, content []byte) error {
	return c.tc.CopyToContainer(ctx, content, path, 0o644)
}
