package main

import (
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/benchmarks/harness/baseline"
	"likectl/benchmarks/harness/runner"
	"likectl/testcontainers/support/longtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestLikesShareTheirFlushes(t *testing.T) {
	longtest.Only(t, "benchmarks")
	pg, err := baseline.OpenPostgres(t.Context())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, pg.Close()) })
	l := &lab{pg: pg}
	got, err := l.inProcess(t.Context(), runner.Hot, 64, 3*time.Second)
	require.NoError(t, err)
	require.Less(t, got.Syncs, 0.2)
	require.Positive(t, got.P99)
	got, err = l.inProcess(t.Context(), runner.Hot, 1, 3*time.Second)
	require.NoError(t, err)
	require.InDelta(t, 1, got.Syncs, 0.1, "a lone caller shares with nobody")
}

// made makes a case with a sample a round.
func made(system string, t runner.Traffic, clients int, rates ...float64) *runner.Case {
	c := &runner.Case{System: system, Traffic: t, Clients: clients}
	for round, r := range rates {
		c.Samples = append(c.Samples, runner.Sample{Round: round, Rate: r, Syncs: 1, CPU: map[string]float64{runner.Server: 10, runner.Database: 25}})
	}
	return c
}

func TestTheBestNumberOfClientsAndTheMostTakePart(t *testing.T) {
	got := best([]*runner.Case{
		made(TwoStatements, runner.Hot, 1, 5), made(TwoStatements, runner.Hot, 16, 7), made(TwoStatements, runner.Hot, 64, 6),
		made(TwoStatements, runner.Uniform, 1, 5), made(TwoStatements, runner.Uniform, 64, 8),
	})
	require.Len(t, got, 3)
	require.Equal(t, []string{"pgbench two statements, hot, 16 clients", "pgbench two statements, hot, 64 clients", "pgbench two statements, uniform, 64 clients"},
		[]string{got[0].Name(), got[1].Name(), got[2].Name()})
}

func TestReport(t *testing.T) {
	cases := []*runner.Case{made(TwoStatements, runner.Hot, 16, 100, 110), made(Interface, runner.Hot, 1024, 2100, 1500)}
	r := Report{Report: runner.Report{Cases: cases, Rounds: 2}, Settings: []baseline.Setting{{Server: "Postgres", Name: "fsync", Value: "on"}}}
	text := r.markdown()
	require.Contains(t, text, "A smoke run")
	require.Contains(t, text, "| pgbench two statements | hot | 16 | 105 | 100 to 110 |")
	require.Contains(t, text, "| Postgres | fsync | on |")
	dir := t.TempDir()
	require.NoError(t, runner.Store(dir+"/"+r.name(), text, r))
	require.FileExists(t, dir+"/"+r.name()+".json")
	require.Equal(t, "1,234,567", runner.Digits(1234567))
}

func TestPlansName(t *testing.T) {
	p, l := shortPlan(), new(lab)
	p.only = regexp.MustCompile("^likectl interface, hot")
	require.Len(t, p.wanted(l.fixed(new(preloadedDB))), 2)
	require.Empty(t, p.wanted(l.scanned()))
	names := map[string]bool{}
	p.only = regexp.MustCompile("")
	for _, c := range append(l.scanned(), l.fixed(new(preloadedDB))...) {
		require.False(t, names[c.Name()], "%s twice", c.Name())
		names[c.Name()] = true
	}
}
