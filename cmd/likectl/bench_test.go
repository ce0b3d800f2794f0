package main

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/cmd/internal/cli"
)

func TestABenchOfTiersLeavesNothingBehind(t *testing.T) {
	for name, c := range map[string]struct {
		flags, after string
		signal       syscall.Signal
		code         int
		output       string
	}{
		"at its end":        {"--tier 1 --duration 1s -o json", "starting", 0, cli.OK, `^{"tiers":\[{"tier":1,"peak":.*"knee":`},
		"Ctrl-C at a start": {"--tier 1,3,4,5 --duration 1s", "tier 3", syscall.SIGINT, cli.Interrupted, `Tier 1 \(SQLite\)`},
		"Ctrl-C under load": {"--tier 3,4,5 --duration 10s", "peak", syscall.SIGINT, cli.Interrupted, ""},
		"killed":            {"--tier 2,3,4 --duration 10s", "peak", syscall.SIGKILL, -1, ""},
	} {
		t.Run(name, func(t *testing.T) {
			// Every descendant inherits this pipe, so it ends with the last of them.
			alive, inherited, err := os.Pipe()
			require.NoError(t, err)
			defer func() { require.NoError(t, alive.Close()) }()
			var out bytes.Buffer
			cmd := exec.CommandContext(t.Context(), "likectl", strings.Fields("bench "+c.flags)...)
			cmd.Dir = t.TempDir()
			cmd.Env = append(os.Environ(), "TMPDIR="+cmd.Dir)
			cmd.Stdout = &out
			cmd.ExtraFiles = []*os.File{inherited}
			cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // a terminal signals the whole group
			progress, err := cmd.StderrPipe()
			require.NoError(t, err)
			require.NoError(t, cmd.Start())
			require.NoError(t, inherited.Close())

			for lines := bufio.NewScanner(progress); !strings.Contains(lines.Text(), c.after); {
				last := lines.Text()
				require.True(t, lines.Scan(), "it ended with: %s", last)
			}
			require.NoError(t, syscall.Kill(-cmd.Process.Pid, c.signal))
			rest, err := io.ReadAll(progress)
			require.NoError(t, err)
			err = cmd.Wait()
			require.Equal(t, c.code, cmd.ProcessState.ExitCode(), "%v: %s", err, rest)
			require.Regexp(t, c.output, out.String())

			require.NoError(t, alive.SetReadDeadline(time.Now().Add(2*time.Minute)))
			_, err = io.ReadAll(alive)
			require.NoError(t, err, "a process is left")
			left, err := os.ReadDir(cmd.Dir)
			require.NoError(t, err)
			require.Empty(t, left)
		})
	}
}
