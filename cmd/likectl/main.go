// Command likectl is a like counter: "user U likes item X, once" and "X has N
// likes", as one binary. See `likectl help`.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"likectl/cmd/internal/cli"
	"likectl/cmd/internal/commands"
	_ "likectl/pkg/base/killpoint/trigger" // for crash tests
	"likectl/pkg/base/usageerr"
	"likectl/pkg/config"
	"likectl/pkg/likes"
)

func main() {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(config.MemoryBudget())
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	ctx = untilHangup(ctx)

	err := commands.NewRootCmd().ExecuteContext(ctx)
	if ctx.Err() != nil {
		err = asInterruption(err)
	}
	if err != nil && !cli.IsReported(err) {
		cli.PrintUnlessStalled(ctx, func() { fmt.Fprintln(os.Stderr, "likectl:", usageerr.RedactArguments(err.Error(), os.Args[1:])) })
	}
	os.Exit(cli.CodeOf(err))
}

// untilHangup returns a context that also ends when the terminal closes, except under nohup. A second SIGHUP has no effect,
// because the shell and the kernel may each send one.
func untilHangup(ctx context.Context) context.Context {
	if !signal.Ignored(syscall.SIGHUP) {
		ctx, _ = signal.NotifyContext(ctx, syscall.SIGHUP) // it lasts as long as the process
	}
	return ctx
}

// asInterruption reports a failure that a signal has caused as an interrupt. If a connection was cut short, it replaces the
// message, which would blame the server or the password.
func asInterruption(err error) error {
	if !errors.Is(err, context.Canceled) || cli.CodeOf(err) != cli.Failure {
		return err
	}
	if errors.Is(err, likes.ErrUnavailable) || errors.Is(err, likes.ErrUncertain) {
		err = errors.New("interrupted while it waited for a server; no like is lost; run the command again")
	}
	return cli.WithCode(cli.Interrupted, err)
}
