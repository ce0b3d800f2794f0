// Package childtest runs a test's binary again, as a process that can be killed, traced, or
// given a small disk.
package childtest

import (
	"bufio"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/longtest"
)

// asChild, in the environment, is the role of a child.
const asChild = "LIKECTL_TEST_CHILD"

// Main plays the role of a child and ends the process; in the test itself it does nothing.
// TestMain calls it first.
func Main(roles map[string]func(args []string) error) {
	role, ok := roles[os.Getenv(asChild)]
	if !ok {
		return
	}
	if err := role(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// Command returns a child, which is not started yet.
func Command(t *testing.T, role string, args ...string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), self, args...)
	cmd.Env = append(os.Environ(), asChild+"="+role)
	cmd.Stderr = os.Stderr
	return cmd
}

// Traced returns a child under strace, which writes what it sees to a file.
func Traced(t *testing.T, trace string, options []string, role string, args ...string) *exec.Cmd {
	t.Helper()
	if testing.Short() {
		t.Skip("needs strace, which make test installs; run without -short")
	}
	strace := longtest.Program(t, "strace")
	cmd := Command(t, role, args...)
	cmd.Args[0] = cmd.Path
	cmd.Path = strace
	cmd.Args = slices.Concat([]string{strace, "-f", "-y", "-qq", "-o", trace}, options, cmd.Args)
	return cmd
}

// Steps runs numbered steps in a child for [Kill], starting at args[0], and prints each finished one. An optional
// second argument limits their number.
func Steps(args []string, do func(n int) error) error {
	first, err := strconv.Atoi(args[0])
	if err != nil {
		return err
	}
	count := int(^uint(0)>>1) - first
	if len(args) > 1 {
		if count, err = strconv.Atoi(args[1]); err != nil {
			return err
		}
	}
	for n := first; n < first+count; n++ {
		if err := do(n); err != nil {
			return err
		}
		if _, err := os.Stdout.WriteString("ack " + strconv.Itoa(n) + "\n"); err != nil {
			return err
		}
	}
	return nil
}

// Kill runs a child of [Steps] and kills it at a random moment after the first step. done is
// called with each step that the child has said is done.
func Kill(t *testing.T, cmd *exec.Cmd, next int, done func(n int)) {
	t.Helper()
	pipe, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	out := bufio.NewScanner(pipe)
	ack := func() bool {
		if !out.Scan() {
			return false
		}
		require.Equal(t, "ack "+strconv.Itoa(next), out.Text())
		done(next)
		next++
		return true
	}
	require.True(t, ack(), "the child does its first step")
	timer := time.AfterFunc(rand.N(60*time.Millisecond), func() { _ = cmd.Process.Kill() })
	for ack() {
	}
	timer.Stop()
	require.Error(t, cmd.Wait())
}

// SmallFiles returns functions that set and lift a file size limit of 400 kB in a child.
func SmallFiles() (limit, lift func() error) {
	signal.Ignore(syscall.SIGXFSZ)
	set := func(soft uint64) func() error {
		return func() error {
			return syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: soft, Max: ^uint64(0)})
		}
	}
	return set(400 << 10), set(^uint64(0))
}

// SmallDisk mounts a 1 MB file system in a child of [FullDisk], and returns a function that enlarges it.
func SmallDisk(dir string) (lift func() error, err error) {
	mount := func(flags uintptr, size string) error {
		if err := syscall.Mount("tmpfs", dir, "tmpfs", flags, "size="+size); err != nil {
			return fmt.Errorf("mount tmpfs: %w", err)
		}
		return nil
	}
	return func() error { return mount(syscall.MS_REMOUNT, "64m") }, mount(0, "1m")
}

// FullDisk runs a child that may mount file systems, and returns what it prints.
func FullDisk(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	if longtest.MayLack() && os.Getuid() != 0 { // Ubuntu, for one, grants the namespace and then refuses the mount
		t.Skip("needs root")
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
	out, err := cmd.Output()
	if errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.ENOSPC) {
		t.Skipf("needs user namespaces: %v", err)
	}
	require.NoError(t, err)
	return string(out)
}
