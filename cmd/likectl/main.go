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

	"likectl/cmd/cli"
	"likectl/cmd/root"
	"likectl/pkg/config"
	"likectl/pkg/usage"
)

func main() {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(config.MemoryBudget())
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	err := root.NewCmd().ExecuteContext(ctx)
	if ctx.Err() != nil && errors.Is(err, context.Canceled) && cli.CodeOf(err) == cli.Failure {
		// Report a cancellation that a signal caused as an interrupt, even during startup.
		err = cli.WithCode(cli.Interrupted, err)
	}
	stop()
	if err != nil && !cli.IsReported(err) {
		fmt.Fprintln(os.Stderr, "likectl:", usage.RedactArguments(err.Error(), os.Args[1:]))
	}
	os.Exit(cli.CodeOf(err))
}
