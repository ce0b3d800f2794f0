package containers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"
	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/log"
)

const (
	// label marks every container of these tests with the pid that started it, so that images/clean.sh finds leftovers.
	label = "likectl.test"
	// startPatience bounds one start, the slowest being Cassandra: 4 to 6 s on an idle machine, 35 s on a busy one.
	startPatience = 5 * time.Minute
	// callPatience bounds one fault or clean-up call; they take 10 to 300 ms on an idle machine.
	callPatience = time.Minute
	pollInterval = 25 * time.Millisecond
)

// Container is one running server and the faults that can be done to it.
// Its methods end the test on error, so call them from the test's own goroutine.
type Container struct {
	// Disk is nil unless the server was started on a model disk.
	Disk *ModelDisk

	addr     string
	ports    []int
	shared   bool
	slot     *slot // its place in the run's pool, if any
	onHost   bool  // it has the machine's own network
	tc       testcontainers.Container
	docker   *testcontainers.DockerClient
	provider *testcontainers.DockerProvider // of a container that another process started
	ready    func(context.Context) error
}

// spec says what to run. The server listens on the same ports inside as outside when hostPorts is nil.
type spec struct {
	image     string
	port      int    // the server's port inside the container, published on hostPorts[0]
	hostPorts []int  // further ones are published under the same number
	onHost    bool   // run it on the machine's own network, where it listens on hostPorts by itself
	data      string // the folder in which the server stores, if that may be in memory
	modelDisk bool   // store on a [ModelDisk]
	binds     []string
	limits    container.Resources
	options   []testcontainers.ContainerCustomizer
	ready     func(context.Context) error // nil when the server answers; tried until it does
}

// run starts the container and waits until the server answers. On error nothing is left behind.
func run(ctx context.Context, s spec) (*Container, error) {
	if err := settleEnvironment(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, startPatience)
	defer cancel()
	docker, err := testcontainers.NewDockerClientWithOpts(ctx)
	if err != nil {
		return nil, fmt.Errorf("reach docker (testcontainers/images/setup.sh starts it): %w", err)
	}
	if s.image == postgresImage { // from version 18 on, the image has another default
		s.options = append(s.options, testcontainers.WithEnv(map[string]string{"PGDATA": postgresData}))
	}
	// Where the official image cannot be pulled, images/setup.sh builds a substitute.
	if _, err := docker.ImageInspect(ctx, "likectl/"+s.image); err == nil {
		s.image = "likectl/" + s.image
	}
	bindings := network.PortMap{}
	for i, hostPort := range s.hostPorts {
		inside := hostPort
		if i == 0 && s.port != 0 {
			inside = s.port
		}
		bindings[network.MustParsePort(fmt.Sprintf("%d/tcp", inside))] = []network.PortBinding{{
			HostIP: netip.AddrFrom4([4]byte{127, 0, 0, 1}), HostPort: strconv.Itoa(hostPort),
		}}
	}
	exposed := make([]string, 0, len(bindings))
	for p := range bindings {
		exposed = append(exposed, p.String())
	}
	var mode container.NetworkMode
	if s.onHost {
		exposed, bindings, mode = nil, nil, "host"
	}
	var disk *ModelDisk
	s.binds, err = inMemory(s.data)
	if err == nil && s.modelDisk {
		disk, err = s.addModelDisk(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, docker.Close())
	}
	host := func(h *container.HostConfig) {
		h.NetworkMode, h.PortBindings, h.Binds, h.ShmSize = mode, bindings, s.binds, sharedMemory
		h.Resources = s.limits
	}
	options := append([]testcontainers.ContainerCustomizer{
		testcontainers.WithExposedPorts(exposed...),
		testcontainers.WithHostConfigModifier(host),
		testcontainers.WithLabels(map[string]string{label: strconv.Itoa(os.Getpid()), poolLabel: os.Getenv(poolVariable)}),
	}, s.options...)
	tc, err := testcontainers.Run(ctx, s.image, options...)
	c := &Container{Disk: disk, addr: loopback(s.hostPorts[0]), ports: s.hostPorts, onHost: s.onHost, tc: tc, docker: docker, ready: s.ready}
	if err == nil {
		live.add(c)
		err = c.waitReady(ctx)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start %s (testcontainers/images/setup.sh makes the images): %w", s.image, err), c.remove())
	}
	return c, nil
}

// inMemory mounts a server's data folder from LIKECTL_TEST_MEMORY, if that is set; whoever sets it empties it. Unlike a
// tmpfs of the container, the folder outlives a kill.
func inMemory(data string) (binds []string, err error) {
	root := os.Getenv("LIKECTL_TEST_MEMORY")
	if root == "" || data == "" {
		return nil, nil
	}
	folder, err := os.MkdirTemp(root, "server-")
	if err != nil {
		return nil, err
	}
	return []string{folder + ":" + data}, os.Chmod(folder, 0o777) // for the image's own user
}

// sharedMemory is the size of a container's /dev/shm. A parallel vacuum needs more than Docker's default of 64 MB.
const sharedMemory = 1 << 30

// settleEnvironment sets what testcontainers reads from the environment, where the caller has not set it:
// no reaper container (its image may be out of reach; Main and clean.sh do its work), and loopback as the address of
// published ports (inside a container or VM it would guess the default gateway and hang).
var settleEnvironment = sync.OnceValue(func() error {
	log.SetDefault(log.NewNoopLogger()) // it logs every step, and errors are returned anyway
	for name, value := range map[string]string{
		"TESTCONTAINERS_RYUK_DISABLED": "true",
		"TESTCONTAINERS_HOST_OVERRIDE": "127.0.0.1",
		"DOCKER_HOST":                  dockerHost(),
	} {
		if os.Getenv(name) == "" {
			if err := os.Setenv(name, value); err != nil {
				return fmt.Errorf("set %s: %w", name, err)
			}
		}
	}
	return nil
})

// poll calls try until it succeeds. If ctx ends first, the error includes the last failure.
func poll(ctx context.Context, try func(context.Context) error) error {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-ticker.C:
		}
	}
}

// waitReady polls the server, and gives up at once when its process has ended.
func (c *Container) waitReady(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	err := poll(ctx, func(ctx context.Context) error {
		attempt, done := context.WithTimeout(ctx, 5*time.Second)
		defer done()
		err := c.ready(attempt)
		if err == nil {
			return nil
		}
		if state, stateErr := c.state(ctx); stateErr == nil && !state.Running {
			cancel(fmt.Errorf("the server ended with code %d", state.ExitCode))
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("wait until the server answers: %w (%w)\nits last output:\n%s", err, context.Cause(ctx), c.tail())
	}
	return nil
}

func (c *Container) state(ctx context.Context) (*container.State, error) {
	r, err := c.docker.ContainerInspect(ctx, c.tc.GetContainerID(), client.ContainerInspectOptions{})
	if err != nil {
		return nil, fmt.Errorf("inspect container: %w", err)
	}
	return r.Container.State, nil
}

// tail returns the last 2 kB of the server's output.
func (c *Container) tail() string {
	out := c.Output()
	return out[max(0, len(out)-2048):]
}

// Output returns all that the server has printed.
func (c *Container) Output() string {
	ctx, cancel := context.WithTimeout(context.Background(), callPatience)
	defer cancel()
	r, err := c.tc.Logs(ctx)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = r.Close() }()
	out, _ := io.ReadAll(r)
	return string(out)
}

// remove kills and deletes the container with its volumes. It is safe on one that never came up.
func (c *Container) remove() error {
	ctx, cancel := context.WithTimeout(context.Background(), callPatience)
	defer cancel()
	live.drop(c)
	var err error
	if c.tc != nil && c.tc.GetContainerID() != "" {
		if err = c.tc.Terminate(ctx, testcontainers.StopTimeout(0)); err != nil {
			err = fmt.Errorf("remove container: %w", err)
		}
	}
	return errors.Join(err, c.Disk.remove(), c.disconnect())
}

func (c *Container) disconnect() error {
	if c.provider != nil {
		return errors.Join(c.provider.Close(), c.docker.Close())
	}
	return c.docker.Close()
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// PID returns the process id of the server's first process as this machine sees it, for tracing it (needs root).
func (c *Container) PID(tb testing.TB) int {
	tb.Helper()
	var pid int
	call(tb, "inspect the server", func(ctx context.Context) error {
		state, err := c.state(ctx)
		if err == nil {
			pid = state.Pid
		}
		return err
	})
	return pid
}

// iptables runs a rule in the container's own network namespace; the machine's firewall is not touched.
func (c *Container) iptables(ctx context.Context, rule ...string) error {
	if c.onHost {
		return errors.New("a server on the machine's own network cannot be cut off: it has no network namespace of its own")
	}
	state, err := c.state(ctx)
	if err != nil {
		return err
	}
	args := append([]string{"-t", strconv.Itoa(state.Pid), "-n", "iptables", "-w"}, rule...)
	if out, err := exec.CommandContext(ctx, "nsenter", args...).CombinedOutput(); err != nil { //nolint:gosec // test code, arguments are ours
		return fmt.Errorf("iptables %v in the container's network namespace (needs root): %w: %s", rule, err, out)
	}
	return nil
}

// call runs one step against the container and ends the test when it fails.
func call(tb testing.TB, what string, step func(context.Context) error) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), callPatience)
	defer cancel()
	require.NoError(tb, step(ctx), what)
}
