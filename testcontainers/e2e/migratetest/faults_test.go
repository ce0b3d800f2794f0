package migratetest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/migrate"
	"likectl/testcontainers/support/fleet"
	"likectl/testcontainers/support/longtest"
)

// supervise restarts instances that die, with their old command line, until the returned function
// is called. That returns how many have died.
func supervise(f *fixture, kill string) (deaths func() int) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var watchers sync.WaitGroup
	died := make([]bool, len(f.servers))
	errs := make([]error, len(f.servers))
	for i, s := range f.servers {
		require.NoError(f.t, s.Stop())
		s.With("LIKECTL_TEST_KILL=" + kill + ":1")
		require.NoError(f.t, s.Start(ctx))
		s.With()
		watchers.Go(func() {
			if died[i] = s.Gone(ctx) == nil; died[i] {
				errs[i] = s.Start(f.t.Context())
			}
		})
	}
	return func() (n int) {
		cancel()
		watchers.Wait()
		require.NoError(f.t, errors.Join(errs...))
		for _, d := range died {
			if d {
				n++
			}
		}
		return n
	}
}

// killable is onServers with a binary that can be told where to die.
func killable(t *testing.T, tier int) *fixture {
	f := newFixture(t)
	f.likectl.Bin = fleet.Build(t, "killpoints")
	f.dsn = newDatabase(t)
	f.start(tier)
	return f
}

// killedAt migrates a service, and kills each instance that reaches the given kill point.
func killedAt(t *testing.T, f *fixture, to int, place string) {
	killedOnWay(t, f, f.to(to), to, place)
}

func killedOnWay(t *testing.T, f *fixture, target []string, to int, place string) {
	deaths := supervise(f, "migrate: "+place)
	l := startLoad(f)
	l.crashes.Store(true)
	// The command is killed as well, once it has started the migration.
	first := f.likectl.Command(t.Context(), append(append([]string{"migrate", "run", "--execute"}, target...), f.flags...)...)
	notes, err := first.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, first.Start())
	for lines := bufio.NewScanner(notes); lines.Scan() && !strings.HasPrefix(lines.Text(), "tier "); {
	}
	_ = first.Process.Kill() // it may have ended
	_ = first.Wait()
	fleet.Await(t, patience, func() error {
		if code, out := f.likectl.Try(t.Context(), append(append([]string{"migrate", "run", "--execute"}, target...), f.flags...)...); code != 0 {
			return errors.New(out) // an embedded server is down for a moment
		}
		return nil
	})
	require.Positive(t, deaths())
	f.requireAt("finished", to)
	l.finish()
}

func TestKilledWhileMixed(t *testing.T) {
	killedAt(t, killable(t, 3), 2, "before leaving "+string(migrate.MixedNew))
}

func TestKilledInEveryStep(t *testing.T) {
	longtest.Only(t, "interrupted")
	for _, m := range [][2]int{{1, 2}, {2, 1}, {2, 3}, {3, 2}, {3, 4}, {4, 3}} {
		for i, step := range []migrate.Step{migrate.Starting, migrate.Copying, migrate.Prepared, migrate.MixedOld, migrate.MixedNew, migrate.Switched, migrate.Closing} {
			// Either the driver dies with its work done, or all instances at once.
			place := []string{"before leaving ", "before following "}[(i+m[0]+int(longtest.Seed()%2))%2] + string(step)
			t.Run(fmt.Sprintf("%d to %d %s", m[0], m[1], place), func(t *testing.T) { killedAt(t, killable(t, m[0]), m[1], place) })
		}
	}
}
