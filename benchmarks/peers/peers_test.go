package main

import (
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"likectl/benchmarks/baseline"
	"likectl/benchmarks/runner"
	"likectl/pkg/longtest"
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
	got, err = l.singleCaller(t.Context(), 3*time.Second)
	require.NoError(t, err)
	require.InDelta(t, 1, got.Syncs, 0.1, "a lone caller shares with nobody")
	require.Positive(t, got.Extra["single_p99_ms"])
}

// made makes a case with a sample a round.
func made(system string, t runner.Traffic, clients int, rates ...float64) *runner.Case {
	c := &runner.Case{System: system, Traffic: t, Clients: clients}
	for round, r := range rates {
		c.Samples = append(c.Samples, runner.Sample{Round: round, Rate: r, Syncs: 1, CPU: map[string]float64{runner.Server: 10, runner.Database: 25}})
	}
	return c
}

func TestTargetsArePairedByRound(t *testing.T) {
	// Some rounds run at half speed. That affects both sides, so the ratio is unchanged.
	targets := judge([]*runner.Case{
		made(TwoStatements, runner.Hot, 4, 100, 50, 100, 50, 100, 50), made(TwoStatements, runner.Hot, 64, 10, 5, 10, 5, 10, 5),
		made(Interface, runner.Hot, 1024, 2100, 1050, 2100, 1050, 2100, 1050), made(Interface, runner.Hot, 256, 1, 1, 1, 1, 1, 1),
		made(HTTP, runner.Hot, 64, 500, 250, 500, 250, 500, 250),
	})
	byWhat := map[string]runner.Target{}
	for _, x := range targets {
		byWhat[x.What] = x
	}
	best := byWhat["interface, one hot item, over two statements at its best"]
	require.InDelta(t, 21, best.Value, 1e-9)
	require.InDelta(t, 21, best.Low, 1e-9)
	require.True(t, best.Pass)
	require.Contains(t, best.Note, "1024 clients over pgbench two statements, hot, 4 clients")
	require.True(t, byWhat["interface, one hot item, over two statements at 64 clients"].Pass)
	require.False(t, byWhat["HTTP, one hot item, over two statements at its best"].Pass)
	cpu := byWhat["CPU of server and database per like, single requests"]
	require.InDelta(t, 35, cpu.Value, 1e-9)
	require.False(t, cpu.Pass, "35 us are more than 30")
	require.False(t, byWhat["256 in flight: likes per fsync"].Pass)
	uncounted := made(Interface, runner.Hot, 256, 1, 1)
	uncounted.Samples[0].Syncs, uncounted.Samples[1].Syncs = 0, 0
	require.True(t, judge([]*runner.Case{uncounted})[0].Missing)
	require.NotContains(t, byWhat, "likectl HTTP: hot over uniform", "a target without its cases is left out")
}

func TestTheUpperBoundDecidesWhereItIsTheTarget(t *testing.T) {
	c := made(Alone, runner.Uniform, 1, 1, 1, 1, 1, 1, 1)
	for i := range c.Samples {
		c.Samples[i].P50, c.Samples[i].P99 = 1, 1
		c.Samples[i].Extra = map[string]float64{"single_p50_ms": 1, "single_p99_ms": 1}
	}
	require.True(t, judge([]*runner.Case{c})[1].Pass)
	c.Samples[3].P99 = 1.3
	upper := judge([]*runner.Case{c})[1]
	require.InDelta(t, 1, upper.Value, 1e-9)
	require.False(t, upper.Pass, "the median is 1, but 1.3 cannot be excluded")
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
	r := Report{Report: runner.Report{Targets: judge(cases), Cases: cases, Rounds: 2}, Settings: []baseline.Setting{{Server: "Postgres", Name: "fsync", Value: "on"}}}
	text := r.markdown()
	require.Contains(t, text, "A smoke run")
	require.Contains(t, text, "| pgbench two statements | hot | 16 | 105 | 100 to 110 |")
	require.Contains(t, text, "**missed**")
	require.Contains(t, text, "| Postgres | fsync | on |")
	dir := t.TempDir()
	require.NoError(t, runner.Store(dir+"/"+r.name(), text, r))
	require.FileExists(t, dir+"/"+r.name()+".json")
	require.Equal(t, "1,234,567", runner.Digits(1234567))
}

func TestPlansName(t *testing.T) {
	p, l := shortPlan(), new(lab)
	p.only = regexp.MustCompile("^likectl interface, hot")
	require.Len(t, p.wanted(l.fixed(new(preloadedDB), new(preloadedDB))), 2)
	require.Empty(t, p.wanted(l.scanned()))
	names := map[string]bool{}
	p.only = regexp.MustCompile("")
	for _, c := range append(l.scanned(), l.fixed(new(preloadedDB), new(preloadedDB))...) {
		require.False(t, names[c.Name()], "%s twice", c.Name())
		names[c.Name()] = true
	}
}
