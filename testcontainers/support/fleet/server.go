package fleet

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

	"likectl/testcontainers/support/porttest"
)

// startLimit is the time that a server has to become ready.
const startLimit = time.Minute

// Server is a `likectl serve` process.
type Server struct {
	// URL is the API's base URL. It stays the same over restarts.
	URL string
	// AdminURL is that of the admin listener.
	AdminURL string

	program Program
	args    []string
	with    []string
	log     string
	cmd     *exec.Cmd
	// ended is closed when the process is gone; exit is then how it ended.
	ended chan struct{}
	exit  error
}

// Serve starts `likectl serve` with the arguments and listeners of its own
// and returns once it is ready. It limits no calls unless Env says so. It is killed
// when the test ends.
func (p Program) Serve(tb testing.TB, args ...string) *Server {
	tb.Helper()
	s := p.NewServer(tb, args...)
	require.NoError(tb, s.Start(tb.Context()))
	return s
}

// NewServer is Serve without the start.
func (p Program) NewServer(tb testing.TB, args ...string) *Server {
	tb.Helper()
	p.Env = append([]string{"LIKECTL_LIMITS_ENABLED=false"}, p.Env...) // the suites would exceed the rate limits
	api := porttest.MustAddr(tb)
	admin := porttest.MustAddr(tb)
	s := &Server{
		URL: "http://" + api, AdminURL: "http://" + admin, program: p,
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
	defer func() { _ = log.Close() }() // the process has its own copy
	// The process outlives any context, and is ended by Kill or Stop.
	s.cmd = s.program.With(s.with...).Command(context.Background(), s.args...)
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

// Pause freezes the process until it gets SIGCONT. It waits for all threads, which may run on after the signal is sent.
func (s *Server) Pause() error {
	if err := s.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	_, err := syscall.Wait4(s.PID(), nil, syscall.WUNTRACED, nil)
	return err
}

// Kill ends the process as kill -9 does and returns once it is gone.
func (s *Server) Kill() error {
	err := s.cmd.Process.Kill()
	<-s.ended
	s.cmd = nil
	if errors.Is(err, os.ErrProcessDone) {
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
	ctx, cancel := context.WithTimeout(ctx, startLimit)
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
			return fmt.Errorf("%s is not ready after %v: %w\n%s", s.URL, startLimit, last, s.tail())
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
	response, err := Get(ctx, url+"/readyz")
	if err != nil {
		return err
	}
	if response.Status != http.StatusOK {
		return fmt.Errorf("/readyz says %s", response.StatusLine)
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
