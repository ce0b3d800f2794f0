// Package process builds and runs the server programs that benchmarks measure.
package process

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"likectl/testcontainers/support/porttest"
)

// Process is a locally running server.
type Process struct {
	// Addr is the HOST:PORT on which the server listens.
	Addr string
	log  string
	cmd  *exec.Cmd
	done chan error
}

// startStopTimeout is the timeout for starting and stopping a server.
const startStopTimeout = 30 * time.Second

// Start starts a program and waits until it accepts connections. The args callback builds the command-line arguments
// from the address on which the program must listen.
func Start(ctx context.Context, dir string, env []string, bin string, args func(addr string) []string) (*Process, error) {
	addr, err := porttest.Addr(ctx)
	if err != nil {
		return nil, err
	}
	p := &Process{Addr: addr, log: filepath.Join(dir, filepath.Base(bin)+".log"), done: make(chan error, 1)}
	log, err := os.OpenFile(p.log, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()                        //nolint:errcheck // the child process has its own file descriptor
	p.cmd = exec.Command(bin, args(addr)...) //nolint:gosec,noctx // runs a benchmark binary, which Stop terminates
	p.cmd.Env = append(os.Environ(), env...)
	p.cmd.Stdout, p.cmd.Stderr = log, log
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	go func() { p.done <- p.cmd.Wait() }()
	if err := p.waitListening(ctx); err != nil {
		return nil, errors.Join(err, p.Stop())
	}
	return p, nil
}

// waitListening waits until the program accepts connections.
func (p *Process) waitListening(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startStopTimeout)
	defer cancel()
	var d net.Dialer
	for {
		conn, err := d.DialContext(ctx, "tcp", p.Addr)
		if err == nil {
			return conn.Close()
		}
		select {
		case end := <-p.done:
			p.done <- end
			return fmt.Errorf("%s has ended: %w\n%s", p.cmd.Path, end, p.Tail())
		case <-ctx.Done():
			return fmt.Errorf("%s does not listen on %s: %w\n%s", p.cmd.Path, p.Addr, err, p.Tail())
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// Stop shuts the program down gracefully.
func (p *Process) Stop() error {
	_ = p.cmd.Process.Signal(syscall.SIGTERM) // fails if the process has already exited
	select {
	case <-p.done: // the exit status does not affect the benchmark
		return nil
	case <-time.After(startStopTimeout):
		return errors.Join(fmt.Errorf("%s did not end: it was killed", p.cmd.Path), p.cmd.Process.Kill())
	}
}

// PID returns the server's process id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Tail returns the last 4000 bytes of the program's output.
func (p *Process) Tail() string {
	text, err := os.ReadFile(p.log)
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-4000):])
}

// Build compiles a Go package and writes the binary to the given path. It runs in dir, or in the current directory if
// dir is empty.
func Build(ctx context.Context, dir, out, pkg string, env ...string) error {
	cmd := exec.CommandContext(ctx, "go", "build", "-o", out, pkg) //nolint:gosec // builds only packages of this repository
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w: %s", pkg, err, text)
	}
	return nil
}
