package bench

import (
	"context"
	"os"
	"os/exec"
	"os/signal"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnInterruptedStartIsToldFromAFailedOne(t *testing.T) {
	// As in likectl, a handler keeps children from inheriting the ignored SIGINT of a background job.
	handled, stop := signal.NotifyContext(t.Context(), os.Interrupt)
	defer stop()
	launch := func(script string) error {
		ctx, cancel := context.WithCancel(handled)
		defer cancel()
		cmd := exec.CommandContext(ctx, "sh", "-c", script)
		s := throwaway{cmd: cmd, cancel: cancel}
		return s.launch()
	}
	require.ErrorIs(t, launch("kill -INT $$"), errInterrupted)
	require.ErrorIs(t, launch("kill -TERM $$"), errInterrupted)
	require.ErrorContains(t, launch("kill -KILL $$"), "did not start")
	require.ErrorContains(t, launch("exit 1"), "did not start")
}
