package balancetest_test

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/retry"
	"likectl/testcontainers/suites/tiertest"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// TestTier3WhileSlotsMove adds a database under load, removes it while the command is killed at each step, and cleans
// up. Counts must then equal edges. It takes two minutes, so it runs nightly; tiers/tier3 also tests moves.
func TestTier3WhileSlotsMove(t *testing.T) {
	longtest.Only(t, "outages3")
	t.Parallel()
	bin := fleet.Build(t, "killpoints")
	f := newWorld3(t, bin, shared3(t), "0-127", "128-255", "").start(t)
	// Retry until the command finishes or dies at its kill point, since a busy backend can fail it.
	slots := func(ctx context.Context, kill string, args ...string) error {
		for {
			likectl := fleet.Program{Bin: bin, Env: []string{"LIKECTL_TEST_KILL=" + kill}}
			cmd := likectl.Command(ctx, append([]string{"slots", args[0], "-c", f.world3.file}, args[1:]...)...)
			out, err := cmd.CombinedOutput()
			t.Logf("likectl slots %v, to die at %q: %v\n%s", args, kill, err, out)
			exit := (*exec.ExitError)(nil)
			if !errors.As(err, &exit) {
				if err == nil && kill != "" {
					err = fmt.Errorf("it did not die at %s", kill)
				}
				return err
			}
			if status, ok := exit.Sys().(syscall.WaitStatus); kill != "" && ok && status.Signaled() && status.Signal() == syscall.SIGKILL {
				return nil
			}
			if exit.ExitCode() != 1 {
				return err
			}
			if err := retry.Sleep(ctx, time.Second); err != nil {
				return err
			}
		}
	}
	meanwhile := func(do func(ctx context.Context) error) func(context.Context) (func(context.Context) error, error) {
		return func(ctx context.Context) (func(context.Context) error, error) {
			done := make(chan error, 1)
			go func() { done <- do(ctx) }()
			return func(context.Context) error { return <-done }, nil
		}
	}
	marks := []string{
		"slots clear", "slots copy", "slots follow", "slots compare", "slots compared",
		"slots freeze", "slots frozen", "slots verified", "slots switched", "slots told",
	}
	tiertest.Outages(t, f.fleet,
		tiertest.Outage{Fails: true, May: []int{2}, Name: "slots moved to a new database", For: 5 * time.Second, Start: meanwhile(func(ctx context.Context) error {
			return slots(ctx, "", "move", "--slots", "0-95", "--to", "2")
		})},
		tiertest.Outage{Fails: true, May: []int{2}, Name: "and on to one that has some, by one who is killed", For: 5 * time.Second, Start: meanwhile(func(ctx context.Context) error {
			for _, mark := range marks {
				if err := slots(ctx, mark+":1", "move", "--slots", "0-95", "--to", "1"); err != nil {
					return err
				}
			}
			return slots(ctx, "", "move", "--slots", "0-95", "--to", "1")
		})},
		tiertest.Outage{Fails: true, May: []int{2}, Name: "what was left behind removed", For: 5 * time.Second, Start: meanwhile(func(ctx context.Context) error {
			return slots(ctx, "", "clean") // refused until everybody surely knows
		})},
	)
	require.NoError(t, slots(t.Context(), "", "list"))
}
