package fleet

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Program is a likectl binary and the environment in which it runs.
type Program struct {
	Bin string
	// Env is added to the test's own variables. Later entries win.
	Env []string
	// Dir is the working directory. By default it is the test's.
	Dir string
	// Timeout, if set, kills a command of Try or Expect that hangs.
	Timeout time.Duration
}

// With returns a copy that has more variables.
func (p Program) With(env ...string) Program {
	p.Env = slices.Concat(p.Env, env)
	return p
}

// Command returns a command for the caller to start.
func (p Program) Command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, p.Bin, args...)
	cmd.Dir = p.Dir
	cmd.Env = append(os.Environ(), p.Env...)
	return cmd
}

// Run runs a command that must succeed, and returns its standard output without the space around it.
func (p Program) Run(tb testing.TB, args ...string) string {
	tb.Helper()
	var stderr strings.Builder
	cmd := p.Command(tb.Context(), args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(tb, err, "likectl %s: %s", strings.Join(args, " "), &stderr)
	return strings.TrimSpace(string(out))
}

// Try runs a command, and returns its exit code and both of its outputs. The code is -1 if the command was killed or
// did not start.
func (p Program) Try(ctx context.Context, args ...string) (code int, output string) {
	if p.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.Timeout)
		defer cancel()
	}
	cmd := p.Command(ctx, args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		return -1, err.Error()
	}
	return cmd.ProcessState.ExitCode(), string(out)
}

// Expect runs a command that must end with an exit code, and returns both of its outputs.
func (p Program) Expect(tb testing.TB, want int, args ...string) string {
	tb.Helper()
	code, output := p.Try(tb.Context(), args...)
	require.Equal(tb, want, code, "likectl %s: %s", strings.Join(args, " "), output)
	return output
}

// ServiceToken returns a token with the scope service. It depends only on the data folder, not on Env.
func (p Program) ServiceToken(tb testing.TB, data string) string {
	tb.Helper()
	p.Env = nil
	return p.Run(tb, "token", "--user", "1", "--scope", "service", "--ttl", "2h", "--data", data)
}
