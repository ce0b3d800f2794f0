package killpoint_test

import (
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/killpoint"
)

// TestAMarkEndsTheProcessOnlyWithTheTag builds a program that passes a mark ten times.
func TestAMarkEndsTheProcessOnlyWithTheTag(t *testing.T) {
	killpoint.Here("anywhere")
	for _, c := range []struct {
		tags, kill string
		killed     bool
	}{
		{"", "mark:3", false},
		{"killpoints", "", false},
		{"killpoints", "other:1", false},
		{"killpoints", "mark:11", false},
		{"killpoints", "mark:10", true},
	} {
		bin := filepath.Join(t.TempDir(), "ten")
		out, err := exec.CommandContext(t.Context(), "go", "build", "-tags", c.tags, "-o", bin, "./testdata/ten").CombinedOutput()
		require.NoError(t, err, "%s", out)
		cmd := exec.CommandContext(t.Context(), bin)
		cmd.Env = append(cmd.Environ(), "LIKECTL_TEST_KILL="+c.kill)
		err = cmd.Run()
		if !c.killed {
			require.NoError(t, err, "%+v", c)
			continue
		}
		var exit *exec.ExitError
		require.ErrorAs(t, err, &exit, "%+v", c)
		status, ok := exit.Sys().(syscall.WaitStatus)
		require.True(t, ok)
		require.Equal(t, syscall.SIGKILL, status.Signal(), "%+v", c)
	}
}
