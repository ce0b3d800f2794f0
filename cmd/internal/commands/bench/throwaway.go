package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// errInterrupted means that SIGINT or SIGTERM ended the service before it had any data. A new process shares this one's
// group for a moment, so a Ctrl-C can end it before this process has noticed the signal.
var errInterrupted = errors.New("its service was interrupted")

// throwaway is a running `likectl test-server`. It stops and deletes its data when its standard input closes, which also
// happens if this process is killed.
type throwaway struct {
	URL      string `json:"url"`
	AdminURL string `json:"admin_url"`
	Secret   []byte `json:"secret"`

	cmd    *exec.Cmd
	cancel context.CancelFunc
	log    bytes.Buffer // may be read only after the process has ended
}

// start returns when the service is ready.
func start(ctx context.Context, tier int) (*throwaway, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	s := &throwaway{}
	ctx, s.cancel = context.WithCancel(ctx)
	// An empty file gives the defaults of `likectl serve`, without the features that test-server adds for tests.
	s.cmd = exec.CommandContext(ctx, program, "test-server", "--config", os.DevNull, "--tier", strconv.Itoa(tier))
	s.cmd.Env = environment()
	s.cmd.Stderr = &s.log
	// In the terminal's process group, a second Ctrl-C or a hangup would end the service before it has deleted its data.
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	s.cmd.WaitDelay = time.Minute
	if err := s.launch(); err != nil {
		s.cancel()
		return nil, err
	}
	return s, nil
}

func (s *throwaway) launch() error {
	in, err := s.cmd.StdinPipe()
	if err != nil {
		return err
	}
	s.cmd.Cancel = in.Close
	out, err := s.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := s.cmd.Start(); err != nil {
		return err
	}
	if err := json.NewDecoder(out).Decode(s); err != nil {
		return s.failedStart()
	}
	return nil
}

// failedStart waits until the process has ended, and returns why it did not start.
func (s *throwaway) failedStart() error {
	err := s.stop()
	if wasInterrupted(s.cmd.ProcessState) {
		return errInterrupted
	}
	return errors.Join(errors.New("its service did not start"), err)
}

func wasInterrupted(process *os.ProcessState) bool {
	if process == nil {
		return false
	}
	status, ok := process.Sys().(syscall.WaitStatus)
	return ok && (status.Signal() == syscall.SIGINT || status.Signal() == syscall.SIGTERM)
}

// environment leaves out the variables that configure the user's own service. Rate limits are off, because all requests come
// from one address.
func environment() []string {
	env := slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "LIKECTL_") })
	return append(env, "LIKECTL_LIMITS_ENABLED=false", "LIKECTL_LOG_LEVEL=error")
}

// stop waits until the process has ended. If that failed, the error has the end of its log.
func (s *throwaway) stop() error {
	s.cancel()
	err := s.cmd.Wait()
	if err == nil || errors.Is(err, context.Canceled) {
		return nil
	}
	const shown = 2000
	log := strings.TrimSpace(s.log.String())
	// Wrapping err would make the service's exit code that of this process.
	return fmt.Errorf("likectl test-server: %s\n%s", err.Error(), log[max(0, len(log)-shown):])
}
