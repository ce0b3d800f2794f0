package main

import (
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/benchmarks/runner"
	"likectl/benchmarks/workload"
	"likectl/pkg/longtest"
)

func testOptions(only string) options {
	return options{length: time.Second, rounds: 1, scale: 1, quota: 0.25, visitRate: 100, only: regexp.MustCompile(only)}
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
	o, r := testOptions(""), results{}
	parts := newLab(o).parts()
	for _, p := range parts {
		r.Cases = append(r.Cases, p.cases...)
	}
	require.Len(t, replace(nil, r.Cases, (*runner.Case).Name), len(r.Cases), "the report finds a case by its name")
	r.Cases[0].Missing = []string{"round 1: no server"}
	for _, p := range parts[:31] {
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
		"mixed": 9, "plan": 8, "quiet": 9, "deleted": 12, "product": 12, "feed": 15, "like": 9, "cold": 9, "half load": 4, "memory": 7, "distance": 2,
		"batches": 1, "pages": 4, "has_liked": 8, "cache": 2, "edge store": 1, "scale-out": 2, "import": 8, "latency": 10, "size": 6,
		"restart": 2, "visits": 2, "views": 4,
	}, lines)
	text := r.markdown(o)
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
	o := testOptions("^large|restart|visits|views|tier 1 (product|deleted), feed")
	o.scale = 0.01
	l := newLab(o)
	defer func() { require.NoError(t, l.Close()) }()
	require.NoError(t, l.open(t.Context()))
	r, err := measureAll(t.Context(), selected(l.parts(), o.only), o)
	require.NoError(t, err)
	for _, c := range r.Cases {
		require.Empty(t, c.Missing, c.Name())
	}
	s := l.site(1, l.dataset(history))
	require.NoError(t, s.Enter(t.Context()))
	require.NoError(t, s.check(t.Context()))
	_, err = s.viewsAlone(t.Context(), time.Second)
	require.NoError(t, err)
	require.NoError(t, s.check(t.Context()))
	lost := []int64{s.Items}
	s.views.View(lost)
	s.views.Acknowledge(lost)
	require.ErrorIs(t, s.compareViews(t.Context(), s.Items), runner.ErrWrong)
	s.views = workload.NewWritten()
	s.sent[reaction{user: s.Users + 1, item: s.Items}] = true
	require.ErrorIs(t, s.Leave(t.Context()), runner.ErrWrong)
}

func TestMixedHasItsProportionsAndPrefersNewItems(t *testing.T) {
	o := testOptions("")
	o.scale = 0.01
	a := newAudience(o.dataset(large))
	a.userTokens, a.sent = make([]string, 1+a.active), map[reaction]bool{}
	script, methods := a.mixedScript(0), map[string]int{}
	for range 30_100 {
		request, _ := script.Next(nil)
		methods[string(request[:3])]++
		require.True(t, script.Good(http.StatusOK, nil))
	}
	require.InDelta(t, 5000, methods["POS"], 500)
	require.InDelta(t, 100, methods["PUT"], 70)
	require.Len(t, a.arrivals.All(), methods["PUT"])
	onNew := 0
	for r := range a.sent {
		if r.item > a.Items {
			onNew++
		}
	}
	require.Greater(t, onNew, len(a.sent)/4, "a hundredth of the items")
}

func TestEachFeedHasTenViews(t *testing.T) {
	o := testOptions("")
	o.scale = 0.01
	for path, perRequest := range map[string]int{"/v1/view": 1, "/v1/views": 10} {
		a := newAudience(o.dataset(large))
		a.userTokens, a.sent = make([]string, 1+a.active), map[reaction]bool{}
		traffic := &scrolling{audience: &a, perRequest: perRequest}
		script := traffic.script(0)
		var requests, withViews, views int64
		for ; traffic.feeds <= 1000+viewDelay; requests++ {
			request, _ := script.Next(nil)
			require.True(t, script.Good(http.StatusOK, nil))
			if strings.HasPrefix(string(request), "POST "+path+" ") {
				withViews++
			}
		}
		for _, v := range a.views.Views() {
			views += v.Acknowledged
		}
		require.EqualValues(t, 10_000, views)
		require.EqualValues(t, 10_000/perRequest, withViews)
		require.InEpsilon(t, requests, traffic.rate(float64(requests-withViews)), 0.1)
	}
}

func TestDatasetsHaveTheirShapes(t *testing.T) {
	d, r := testOptions("").dataset(history), runner.SeededPicker(runner.Spread, 1).Rand
	sizes := make([]int, 10_000)
	for i := range sizes {
		sizes[i] = d.reactionsOf(r, 1)
	}
	slices.Sort(sizes)
	require.InEpsilon(t, 200, sizes[5000], 0.1)
	require.InEpsilon(t, 2000, sizes[9600], 0.1)

	d = testOptions("").dataset(large)
	for i := range sizes {
		sizes[i] = int(d.drawItem(r))
	}
	slices.Sort(sizes)
	require.InEpsilon(t, 1000, sizes[5000], 0.2, "each power of ten takes a sixth of the traffic")
}

func TestThePlanIsCheckedWithTheCostsOfOtherLoads(t *testing.T) {
	ratio := func(mixedCPU, loneCPU float64) float64 {
		var cases []*runner.Case
		for load, cpu := range map[runner.Traffic]float64{feed: 100, like: 100, quietLike: loneCPU, mixed: mixedCPU} {
			sample := runner.Sample{Rate: 6, P50: 1, CPU: map[string]float64{api: cpu}}
			cases = append(cases, &runner.Case{System: compared(large, tierName(1)), Traffic: load, Samples: []runner.Sample{sample}})
		}
		targets := judge(cases, testOptions(""))
		require.Len(t, targets, 2)
		return targets[0].Value
	}
	require.InDelta(t, 1, ratio(100, 100), 0.001)
	require.InDelta(t, 0.5, ratio(200, 100), 0.001)
	require.InDelta(t, 1, ratio(200, 700), 0.01, "at this rate each like is a batch")
}

func TestSeparateRunsMergeIntoOneReportAndTheCosts(t *testing.T) {
	o := testOptions("")
	o.out, o.costs, o.merge = filepath.Join(t.TempDir(), "report"), filepath.Join(t.TempDir(), "costs.json"), true
	require.NoError(t, os.WriteFile(o.costs, []byte(`{"feed": {"1": {"likectl": 9}, "4": {"likectl": 9}}}`), 0o600))
	for _, rates := range []map[string]float64{{ownSQL: 100, "tier 1": 200, "tier 2": 100}, {ownSQL: 50, "tier 2": 250}} {
		var r results
		for _, system := range slices.Sorted(maps.Keys(rates)) {
			sample := runner.Sample{Rate: rates[system], CPU: map[string]float64{database: 1000 / rates[system], runner.Own: 1}}
			r.Cases = append(r.Cases, &runner.Case{System: compared(large, system), Traffic: feed, Samples: []runner.Sample{sample}})
		}
		addRatios(r.Cases)
		r.Targets = judge(r.Cases, o)
		require.NoError(t, r.publish(o))
	}
	text, err := os.ReadFile(o.out + ".md")
	require.NoError(t, err)
	require.Contains(t, string(text), "| large, tier 1, feed | 200 | 5 | 5 | 1 | 0.5 | 2 |\n| large, tier 2, feed | 250 | 4 | 4 | 1 | 0.2 | 5 |")
	require.Contains(t, string(text), "| rate over the SQL service | 2 x |")
	require.NotContains(t, string(text), "missed")
	text, err = os.ReadFile(o.costs)
	require.NoError(t, err)
	require.JSONEq(t, `{"feed": {"1": {"bench": 1, "postgres": 5}, "2": {"bench": 1, "postgres": 4}, "4": {"likectl": 9}}}`, string(text))
}

func TestTheOldStoreIsFilledAndChecked(t *testing.T) {
	longtest.Only(t, "benchmarks")
	o := testOptions("^old, (sql|tier 3), changed")
	o.scale = 0.01
	l := newLab(o)
	defer func() { require.NoError(t, l.Close()) }()
	require.NoError(t, l.open(t.Context()))
	r, err := measureAll(t.Context(), selected(l.parts(), o.only), o)
	require.NoError(t, err)
	require.Len(t, r.Cases, 2)
	for _, c := range r.Cases {
		require.Empty(t, c.Missing, c.Name())
	}
	s, _ := r.Cases[0].Stage.(*oldSystem)
	denial := keptFeed{user: 1, items: s.users.histories.Of(1), body: []byte(`{"mine":{}}`)}
	visitors := crowd{audience: s.users, feeds: []keptFeed{denial}}
	require.ErrorIs(t, visitors.checkFeeds(), runner.ErrWrong)
}
