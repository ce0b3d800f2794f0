package main

import (
	"io"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/benchmarks/runner"
	"likectl/pkg/longtest"
)

func testOptions(only string) options {
	return options{length: time.Second, rounds: 1, scale: 1, quota: 0.25, only: regexp.MustCompile(only)}
}

func TestOptionalPartsRunOnlyByName(t *testing.T) {
	of := func(only string) string {
		o := testOptions(only)
		return names(selected(newLab(o).parts(), o.only))
	}
	require.NotContains(t, of(""), "optional")
	require.NotContains(t, of("tier 4"), "optional")
	require.Equal(t, "pages:\n  tier 2, page\n  tier 1, page\n", of("tier [12], page"))
	require.Contains(t, of("size, tier 4"), "size, tier 4 with 10000000 edges, page")
}

// A target is left out if the name of its case is misspelt.
func TestEveryTargetIsReported(t *testing.T) {
	o, r := testOptions(""), runner.Report{}
	parts := newLab(o).parts()
	for _, p := range parts {
		r.Cases = append(r.Cases, p.cases...)
	}
	r.Cases[0].Missing = []string{"round 1: no server"}
	for _, p := range parts[:14] {
		for _, c := range p.cases {
			c.Samples = []runner.Sample{{Rate: 1000, CPU: map[string]float64{api: 10, database: 20}}}
		}
	}
	r.Targets = judge(r.Cases, o)
	lines := map[string]int{}
	for _, target := range r.Targets {
		lines[target.ID]++
	}
	require.Equal(t, map[string]int{
		"deleted": 12, "product": 12, "feed": 4, "half load": 4, "memory": 1,
		"batches": 1, "pages": 4, "has_liked": 8, "cache": 2, "edge store": 1, "scale-out": 2, "import": 3, "latency": 10, "size": 6,
	}, lines)
	text := markdown(&r, parts, o)
	for _, want := range []string{"| met |", "**missed**", "**missing**", "round 1: no server", "| tier 3, hot | 1,000 | 10 | 20 | 30 |"} {
		require.Contains(t, text, want)
	}
	path := filepath.Join(t.TempDir(), "tiers.png")
	require.NoError(t, storePlot(path, r.Cases))
	require.FileExists(t, path)
}

// One short round of the most complex tier, to check that the benchmark runs.
func TestTier4IsMeasuredAndChecked(t *testing.T) {
	longtest.Only(t, "benchmarks")
	l := newLab(testOptions("tier 4, (spread|has)"))
	defer func() { require.NoError(t, l.Close()) }()
	require.NoError(t, l.open(t.Context()))
	cases := selected(l.parts(), l.only)[0].cases
	require.NoError(t, runner.Rounds{N: 1, Length: l.length, Timeout: 5 * time.Minute, Progress: io.Discard}.Run(t.Context(), cases))
	for _, c := range cases {
		require.Empty(t, c.Missing)
		require.Positive(t, c.Median(runner.CPU(api)), c.Name())
	}
	s, _ := cases[0].Stage.(*system)
	require.NoError(t, s.Enter(t.Context()))
	require.NoError(t, s.pg[0].Do(t.Context(), s.name, "update edge_counts set count = count + 15 - 2 * item_id where item_id in (7, 8)"))
	s.unchecked = true
	require.ErrorIs(t, s.Leave(t.Context()), runner.ErrWrong)
}

func TestAProductIsImportedServedAndRecounted(t *testing.T) {
	longtest.Only(t, "benchmarks")
	o := testOptions("")
	o.scale = 0.05
	l := newLab(o)
	defer func() { require.NoError(t, l.Close()) }()
	require.NoError(t, l.open(t.Context()))
	for _, tier := range siteTiers {
		s := l.site(tier, product)
		require.NoError(t, s.Enter(t.Context()))
		_, err := s.reads(feed)(t.Context(), time.Second)
		require.NoError(t, err)
		require.NoError(t, s.check(t.Context()))
		s.sent[reaction{user: s.of.Users + 1, item: 1}] = true
		require.ErrorIs(t, s.Leave(t.Context()), runner.ErrWrong)
	}
}
