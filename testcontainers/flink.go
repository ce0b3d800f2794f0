package containers

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/testcontainers/testcontainers-go"
	tcexec "github.com/testcontainers/testcontainers-go/exec"

	"likectl/testcontainers/support/porttest"
)

const flinkImage = "likectl/flink:2.2"

// Flink is a real JobManager with one TaskManager, on the machine's own network.
type Flink struct{ *Container }

// StartFlink starts a cluster for this test alone. `make images` leaves its image out.
func StartFlink(tb testing.TB) *Flink {
	tb.Helper()
	return start(tb, func(ctx context.Context) (*Flink, error) {
		ports, err := porttest.Free(ctx, 2)
		if err != nil {
			return nil, err
		}
		c, err := run(ctx, spec{
			image: flinkImage, hostPorts: ports, onHost: true,
			options: []testcontainers.ContainerCustomizer{
				testcontainers.WithEnv(map[string]string{"REST_PORT": strconv.Itoa(ports[0]), "RPC_PORT": strconv.Itoa(ports[1])}),
			},
			ready: func(ctx context.Context) error {
				return askFlink(ctx, http.MethodGet, loopback(ports[0]), "/overview", new(any))
			},
		})
		return &Flink{c}, err
	})
}

// Get decodes a response of the REST API.
func (f *Flink) Get(ctx context.Context, path string, into any) error {
	return askFlink(ctx, http.MethodGet, f.addr, path, into)
}

// Cancel asks for the job at a path of the REST API to be cancelled.
func (f *Flink) Cancel(ctx context.Context, path string) error {
	return askFlink(ctx, http.MethodPatch, f.addr, path, new(any))
}

func askFlink(ctx context.Context, method, addr, path string, into any) error {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+addr+path, nil)
	if err != nil {
		return err
	}
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("%s %s: %s", method, path, resp.Status)
	}
	return json.NewDecoder(resp.Body).Decode(into)
}

// Submit runs the submit.sh of a folder named flink beside the cluster, and returns its output and exit code.
func (f *Flink) Submit(tb testing.TB, dir string, env ...string) string {
	tb.Helper()
	require.NoError(tb, f.tc.CopyDirToContainer(tb.Context(), dir, "/tmp/flink", 0o755))
	return f.shell(tb, "/tmp/flink/submit.sh; echo exit code $?", env...)
}

// KillTaskManager ends the TaskManager with SIGKILL. Another takes its place.
func (f *Flink) KillTaskManager(tb testing.TB) {
	tb.Helper()
	f.shell(tb, "kill -9 $(cat /tmp/taskmanager.pid)")
}

func (f *Flink) shell(tb testing.TB, command string, env ...string) string {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), startPatience)
	defer cancel()
	code, r, err := f.tc.Exec(ctx, []string{"bash", "-c", command}, tcexec.Multiplexed(), tcexec.WithEnv(env))
	require.NoError(tb, err)
	out, err := io.ReadAll(r)
	require.NoError(tb, err)
	require.Zero(tb, code, "%s: %s\nthe end of Flink's log:\n%s", command, out, f.tail())
	return string(out)
}
