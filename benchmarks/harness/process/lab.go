package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// Lab holds the binary, folders and token that benchmarks share.
type Lab struct {
	Dir     string // scratch folder
	Self    string // path of the running binary, which can also be started as a server
	Likectl string // path of the likectl binary
	Data    string // likectl's data folder
	Token   string // a service token

	closers []func() error
}

// Open builds likectl, unless Likectl is set, and mints a token. Call Close even after an error.
func (l *Lab) Open(ctx context.Context) (err error) {
	if l.Dir, err = os.MkdirTemp("", "likectl-benchmark"); err != nil {
		return err
	}
	l.Opened(func() error { return os.RemoveAll(l.Dir) })
	if l.Self, err = os.Executable(); err != nil {
		return err
	}
	if l.Data = filepath.Join(l.Dir, "data"); l.Likectl == "" {
		l.Likectl = filepath.Join(l.Dir, "likectl")
		if err := Build(ctx, "", l.Likectl, "likectl/cmd/likectl"); err != nil {
			return err
		}
	}
	l.Token, err = l.Command(ctx, nil, "token", "--user", "1", "--scope", "service", "--create", "--data", l.Data)
	return err
}

// Command runs a command of likectl and returns what it prints.
func (l *Lab) Command(ctx context.Context, env []string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, l.Likectl, args...) //nolint:gosec // runs the likectl binary that Open built
	cmd.Env = append(os.Environ(), env...)
	var said strings.Builder
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("likectl %s: %w\n%s", args[0], err, said.String())
	}
	return strings.TrimSpace(string(out)), nil
}

// Opened registers a cleanup function for Close.
func (l *Lab) Opened(end func() error) { l.closers = append(l.closers, end) }

// Close runs the cleanup functions in reverse order.
func (l *Lab) Close() error {
	var errs []error
	for _, end := range slices.Backward(l.closers) {
		errs = append(errs, end())
	}
	l.closers = nil
	return errors.Join(errs...)
}

// Main calls run with a context that is cancelled by SIGINT or SIGTERM, and then exits the process.
func Main(name string, run func(context.Context) error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM) //nolint:forbidigo // the root context
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
		os.Exit(1)
	}
	os.Exit(0)
}
