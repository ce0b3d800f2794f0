package tiertest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/porttest"
)

// Likectl runs a command of the binary and returns what it printed to standard
// output, without the space around it.
func Likectl(tb testing.TB, bin string, env []string, args ...string) string {
	tb.Helper()
	cmd := exec.CommandContext(tb.Context(), bin, args...)
	cmd.Env = append(os.Environ(), env...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(tb, err, "likectl %s: %s", strings.Join(args, " "), &stderr)
	return strings.TrimSpace(string(out))
}

// Server is a `likectl serve` process.
type Server struct {
	// URL is the API's base URL. It stays the same over restarts.
	URL string
	// AdminURL is that of the admin listener.
	AdminURL string

	bin  string
	args []string
	env  []string
	with []string
	log  string
	cmd  *exec.Cmd
	// ended is closed when the process is gone; exit is then how it ended.
	ended chan struct{}
	exit  error
}

// StartServer starts `likectl serve` with the arguments and listeners of its own
// and returns once it is ready. It limits no calls unless env says so. It is killed
// when the test ends.
func StartServer(tb testing.TB, bin string, env []string, args ...string) *Server {
	tb.Helper()
	s := NewServer(tb, bin, env, args...)
	require.NoError(tb, s.Start(tb.Context()))
	return s
}

// NewServer is [StartServer] without the start.
func NewServer(tb testing.TB, bin string, env []string, args ...string) *Server {
	tb.Helper()
	api, admin := freeAddr(tb), freeAddr(tb)
	s := &Server{
		URL: "http://" + api, AdminURL: "http://" + admin, bin: bin, env: env,
		args: append([]string{"serve", "--listen", api, "--admin-listen", admin}, args...),
		log:  filepath.Join(tb.TempDir(), "serve.log"),
	}
	tb.Cleanup(func() {
		if s.cmd != nil {
			require.NoError(tb, s.Kill())
		}
		if tb.Failed() {
			tb.Logf("the end of the server's log:\n%s", s.tail())
		}
	})
	return s
}

// freeAddr returns an address that nobody listens on.
func freeAddr(tb testing.TB) string {
	tb.Helper()
	addr, err := porttest.Addr(tb.Context())
	require.NoError(tb, err)
	return addr
}

// Start starts the process again and returns once it is ready.
func (s *Server) Start(ctx context.Context) error {
	if err := s.Launch(); err != nil {
		return err
	}
	return s.Ready(ctx)
}

// Launch is Start for a process that may end before it is ready.
func (s *Server) Launch() error {
	log, err := os.OpenFile(s.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()     // the process has its own copy
	s.cmd = exec.Command(s.bin, s.args...) //nolint:noctx // it outlives any context and is killed by Kill
	// Disable rate limits, which the suites would exceed. env can override this.
	s.cmd.Env = append(append(append(os.Environ(), "LIKECTL_LIMITS_ENABLED=false"), s.env...), s.with...)
	s.cmd.Stdout, s.cmd.Stderr = log, log
	if err := s.cmd.Start(); err != nil {
		s.cmd = nil
		return err
	}
	cmd, ended := s.cmd, make(chan struct{})
	s.ended = ended
	go func() {
		s.exit = cmd.Wait()
		close(ended)
	}()
	return nil
}

// With sets extra environment variables for the next start, replacing those of an earlier call.
func (s *Server) With(env ...string) { s.with = env }

// PID returns the process id, for tracing.
func (s *Server) PID() int { return s.cmd.Process.Pid }

// Signal sends the process a signal.
func (s *Server) Signal(sig os.Signal) error { return s.cmd.Process.Signal(sig) }

// Kill ends the process as kill -9 does and returns once it is gone.
func (s *Server) Kill() error {
	err := s.cmd.Process.Kill()
	<-s.ended
	if s.cmd = nil; errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}

// Gone returns once the process has ended by itself, or with the context's error; it
// can be started again then.
func (s *Server) Gone(ctx context.Context) error {
	select {
	case <-s.ended:
		s.cmd = nil
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the server at %s has not ended: %w", s.URL, ctx.Err())
	}
}

// Stop asks the process to end as a deployment does, with SIGTERM, and returns once it
// is gone. Its exit code must be 0.
func (s *Server) Stop() error {
	if err := s.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	<-s.ended
	s.cmd = nil
	return s.exit
}

// Ready returns once /readyz answers 200.
func (s *Server) Ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		last := s.ready(ctx)
		if last == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready after %v: %w\n%s", s.URL, patience, last, s.tail())
		case <-s.ended:
			return fmt.Errorf("%s has ended before it was ready: %w\n%s", s.URL, errors.Join(s.exit, last), s.tail())
		case <-tick.C:
		}
	}
}

func (s *Server) ready(ctx context.Context) error {
	url := s.URL
	if n := slices.Index(s.args, "--roles"); n >= 0 && !strings.Contains(s.args[n+1], "api") {
		url = s.AdminURL // it has no other listener
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/readyz", nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("/readyz says %s", resp.Status)
	}
	return nil
}

// Log returns what the process has printed and logged, over all its starts.
func (s *Server) Log() (string, error) {
	text, err := os.ReadFile(s.log)
	return string(text), err
}

// tail returns the end of the server's log.
func (s *Server) tail() string {
	const most = 4000
	text, err := os.ReadFile(s.log)
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-most):])
}
