package migratetest

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/testcontainers/support/longtest"
)

// step moves the service by one tier. It first tries a rollback after writes on the new tier.
func step(f *fixture, l *load, from, to int) {
	target := f.to(to)
	f.do("start", target...)
	f.requireAt("prepared", from)
	f.do("cutover")
	f.requireAt("switched", to)
	l.more()
	f.do("rollback")
	f.requireAt("rolled back", from)
	l.more()
	if f.dsn != "" && max(from, to) == 4 {
		require.Contains(f.t, f.migrate(1, "plan", target...), "closed by an earlier migration")
		f.again = "b"
		target = f.to(to)
	}
	f.do("run", target...)
	f.requireAt("finished", to)
	l.more()
}

func TestEmbeddedUpAndDown(t *testing.T) {
	f := embedded(t, 1)
	l := startLoad(f)
	since := l.since()
	f.do("run", f.to(4)...)
	f.requireAt("finished", 4)
	l.more()
	require.Equal(t, since, l.since())
	// A jump is rolled back all the way.
	f.do("start", f.to(2)...)
	f.do("cutover")
	f.requireAt("switched", 2)
	f.do("rollback")
	f.requireAt("rolled back", 4)
	f.do("run", f.to(1)...)
	f.requireAt("finished", 1)
	l.finish()
	require.Equal(t, since, l.since())
}

func TestServersUpAndDown(t *testing.T) {
	longtest.Only(t, "migrate")
	f := onServers(t, 1)
	l := startLoad(f)
	since := l.since()
	step(f, l, 1, 2)
	step(f, l, 2, 3)
	f.do("run", f.to(1)...)
	f.requireAt("finished", 1)
	l.finish()
	require.Equal(t, since, l.since())
}

// Every move by itself, so that each ends with a comparison with the oracle.
func TestEveryMove(t *testing.T) {
	longtest.Only(t, "migrate")
	for name, start := range map[string]func(*testing.T, int) *fixture{"embedded": embedded, "servers": onServers} {
		for _, m := range [][2]int{{1, 2}, {2, 1}, {2, 3}, {3, 2}, {3, 4}, {4, 3}} {
			t.Run(fmt.Sprintf("%s %d to %d", name, m[0], m[1]), func(t *testing.T) {
				f := start(t, m[0])
				l := startLoad(f)
				step(f, l, m[0], m[1])
				l.finish()
			})
		}
	}
}
