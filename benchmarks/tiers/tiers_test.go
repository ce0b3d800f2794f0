package main

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/benchmarks/capacity"
	"likectl/benchmarks/harness/runner"
	"likectl/benchmarks/workload"
	"likectl/testcontainers/support/longtest"
)

func testOptions(only string) options {
	return options{length: time.Second, rounds: 1, scale: 1, visitRate: 100, only: regexp.MustCompile(only)}
}

func TestAProductIsImportedServedAndRecounted(t *testing.T) {
	longtest.Only(t, "benchmarks")
	o := testOptions("^large|^fleet")
	o.scale = 0.01
	l := newLab(o)
	defer func() { require.NoError(t, l.Close()) }()
	require.NoError(t, l.open(t.Context()))
	r, err := measureAll(t.Context(), selected(l.parts(), o.only), o)
	require.NoError(t, err)
	for _, c := range r.Cases {
		require.Empty(t, c.Missing, c.Name())
	}
	s := l.site(1, l.dataset(few))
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

func TestOnlySelectsCases(t *testing.T) {
	o := testOptions("tier [12], page")
	parts := selected(newLab(o).parts(), o.only)
	require.Equal(t, "large, page:\n  large, tier 1, page\n  large, tier 2, page\n", names(parts))
}

func TestThePlanIsComparedWithMixed(t *testing.T) {
	c := &runner.Case{System: compared(large, tierName(1)), Traffic: mixed}
	for _, cpu := range []float64{100, 200} {
		c.Samples = append(c.Samples, runner.Sample{Rate: 6, P50: 1, CPU: map[string]float64{api: cpu}})
	}
	addPredictions([]*runner.Case{c})
	predicted := capacity.Predict(capacity.Shipped(), 1, capacity.Load{Likes: 1, Reads: 5}, time.Millisecond)
	require.InEpsilonSlice(t, []float64{predicted / 100, predicted / 200}, c.Series(runner.Extra(planOverMeasured)), 0.001)
}

func TestARunWritesItsReportAndTheCosts(t *testing.T) {
	o := testOptions("large, (sql|tier [12]), feed")
	o.out = filepath.Join(t.TempDir(), "report")
	o.costs = filepath.Join(t.TempDir(), "costs.json")
	require.NoError(t, os.WriteFile(o.costs, []byte(`{"feed": {"1": {"likectl": 9}, "2": {"likectl": 9}}}`), 0o600))
	sample := func(round int, rate float64) runner.Sample {
		return runner.Sample{Round: round, Rate: rate, CPU: map[string]float64{database: 1000 / rate, runner.Own: 1}}
	}
	r := results{parts: selected(newLab(o).parts(), o.only)}
	r.Cases = r.parts[0].cases
	r.Cases[0].Samples = []runner.Sample{sample(0, 10), sample(1, 100)}
	r.Cases[1].Samples = []runner.Sample{sample(1, 200)}
	r.Cases[2].Missing = []string{"round 1: no server"}
	addRatios(r.Cases)
	require.NoError(t, r.publish(o))

	text := readText(t, o.out+".md")
	require.Contains(t, text, "| large, tier 1, feed | 200 | 5 | 5 | 1 | 0.5 | 2 |", "a ratio is from one round")
	require.Contains(t, text, "- large, tier 2, feed, round 1: no server")
	require.JSONEq(t, `{"feed": {"1": {"bench": 1, "postgres": 5}, "2": {"likectl": 9}}}`, readText(t, o.costs))
}

func TestTheOldStoreIsFilledAndChecked(t *testing.T) {
	longtest.Only(t, "benchmarks")
	r := measureSmall(t, "^old, (sql|tier 3), changed|^old, (SQLite|tier [45]), light", 5)

	s, _ := r.Cases[0].Stage.(*oldSystem)
	denial := keptFeed{user: 1, items: s.users.histories.Of(1), body: []byte(`{"mine":{}}`)}
	visitors := crowd{audience: s.users, feeds: []keptFeed{denial}}
	require.ErrorIs(t, visitors.checkFeeds(), runner.ErrWrong)
}

func TestModelDisksAreCounted(t *testing.T) {
	longtest.Only(t, "benchmarks")
	for _, c := range measureSmall(t, "^disk, (sql|tier 3, 2 databases), likes at 600", 2).Cases {
		require.Positive(t, c.Samples[0].Extra[database+"_flushes"], c.Name())
	}
}

// measureSmall runs the selected cases on a hundredth of their data, and requires a result of each.
func measureSmall(t *testing.T, only string, cases int) results {
	t.Helper()
	o := testOptions(only)
	o.scale = 0.01
	l := newLab(o)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	require.NoError(t, l.open(t.Context()))

	r, err := measureAll(t.Context(), selected(l.parts(), o.only), o)
	require.NoError(t, err)
	require.Len(t, r.Cases, cases)
	for _, c := range r.Cases {
		require.Empty(t, c.Missing, c.Name())
	}
	return r
}
