package report

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/stretchr/testify/require"

	"likectl/benchmarks/load"
	"likectl/benchmarks/result"
	"likectl/benchmarks/workload"
)

// search returns the runs of a tier whose P99 is 50 ms at the knee, and grows with the rate.
func search(tier int, knee float64) (runs []result.Run) {
	for _, rate := range []float64{knee / 2, knee, 2 * knee} {
		r := result.Run{
			Search: time.Unix(int64(knee), 0), Target: result.Target{Tier: tier}, Workload: result.Workload{Name: "write"},
			Wanted: rate, Achieved: rate,
			Kinds: []result.Kind{{Name: "write", Sent: 1, OK: 1, Latency: result.Latency{P99: 50 * rate / knee}}},
		}
		r.Judge(result.DefaultLimits(func(k load.Kind) bool { return k == workload.Write }))
		runs = append(runs, r)
	}
	return runs
}

func stored(t *testing.T, name string, runs []result.Run) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, result.Write(path, runs...))
	return path
}

// unfolded returns the part of the page that precedes its first folded run.
func unfolded(t *testing.T, paths ...string) string {
	t.Helper()
	entries, err := Read(paths)
	require.NoError(t, err)
	var b strings.Builder
	require.NoError(t, Write(&b, "html", entries))
	wellFormed(t, b.String())
	require.NotContains(t, b.String(), "<details open")
	top, _, _ := strings.Cut(b.String(), "<details")
	require.Equal(t, 1, strings.Count(top, "<figure"))
	require.Equal(t, 1, strings.Count(top, "<table"))
	return top
}

func TestAPageHasTheVerdictThePlotAndTheTable(t *testing.T) {
	page := unfolded(t, stored(t, "a.json", search(2, 4000)))
	require.Regexp(t, `(?s)<h2>Tier 2 holds 4,000 requests/s</h2>.*at 8,000/s, the P99 of likes was 100 ms.*`+
		`holds 4,000/s.*limit 50 ms.*<tr class="marked" data-level="ok"><td>4,000<`, page)
}

func TestTiersStandSideBySide(t *testing.T) {
	both := stored(t, "both.json", append(search(1, 1000), search(2, 4000)...))
	page := unfolded(t, both, stored(t, "<b>&.json", search(1, 2000)))
	require.Contains(t, page, "<h2>Tier 2 holds 4,000 requests/s, the most of 3</h2>")
	require.Contains(t, page, "<td>Tier 1, both.json</td><td>1,000</td>")
	require.Contains(t, page, "<td>Tier 1, &lt;b&gt;&amp;.json</td><td>2,000</td>")
	require.Equal(t, 3, strings.Count(page, "<polyline"))

	other := search(3, 9000)
	for i := range other {
		other[i].Limits[0].Bound = 500
	}
	page = unfolded(t, both, stored(t, "other.json", other))
	require.Contains(t, page, "<h2>3 results</h2>", "a wider limit wins nothing")
	require.Contains(t, page, "limit 100 %")
}

// The file was stored by release 2581a5bf. It has no limits and no tier, and calls runs invalid for a late generator.
func TestASearchOfAnEarlierReleaseGetsOneVerdict(t *testing.T) {
	const path = "testdata/2581a5bf.json"
	runs, err := result.Read(path)
	require.NoError(t, err)
	require.False(t, runs[0].Valid())
	page := unfolded(t, path)
	require.Contains(t, page, "<h2>The server holds at least 122 requests/s</h2>")
	require.Contains(t, page, "the default; the file records no limit")
	require.Equal(t, 6, strings.Count(page, "<td>held</td>"))
}

func TestAReportOfRunsLeadsWithTheirDifference(t *testing.T) {
	var runs []result.Run
	for i, micros := range []int64{500, 80, 1920, 700, 900} {
		h := hdrhistogram.New(1, 60_000_000, 3)
		require.NoError(t, h.RecordValue(micros))
		latency, err := result.NewLatency(h)
		require.NoError(t, err)
		runs = append(runs, result.Run{
			Target: result.Target{Tier: i + 1}, Wanted: 1000, Achieved: float64(1000 + 10*i),
			Kinds: []result.Kind{{Name: "write", Sent: 1, OK: 1, Latency: latency}},
		})
	}
	file := stored(t, "runs.json", runs)
	page := unfolded(t, file)
	require.Contains(t, page, "<h2>The P99 of 5 runs differs 24-fold</h2>")
	require.Contains(t, page, "<h3>Tier 3</h3><p><b>1.92</b>")
	require.Contains(t, page, "<td>Tier 3</td><td>1,020</td><td>1.92</td><td>1.92</td>")
	entries, err := Read([]string{file})
	require.NoError(t, err)
	for _, format := range []string{"text", "markdown"} {
		var b strings.Builder
		require.NoError(t, Write(&b, format, entries))
		require.Contains(t, b.String()[:50], "differs 24-fold")
	}

	for i := range runs {
		runs[i].Wanted = 0
	}
	require.Contains(t, unfolded(t, stored(t, "runs.json", runs)), "<h2>The rate of 5 runs differs by 4 %</h2>")
}

func TestSubstitutesHaveNoWinner(t *testing.T) {
	runs := append(search(1, 4000), search(4, 1000)...)
	for i := range runs {
		runs[i].Target.Embedded = true
	}
	page := unfolded(t, stored(t, "tiers.json", runs))
	require.Contains(t, page, "<h2>2 services hold from 1,000 to 4,000 requests/s</h2>")
	require.Contains(t, page, "substitutes show no tier")
}

func TestABusyMachineIsNamed(t *testing.T) {
	for seconds, warns := range map[float64]bool{2: true, 9: false} {
		runs := search(3, 1000)
		for i := range runs {
			runs[i].Busy = 1
			runs[i].Seconds = 10
			runs[i].Machine.CPUs = 2
			runs[i].Processes = []result.Process{{Name: "likectl", CPU: seconds}, {Name: "generator", CPU: seconds}}
		}
		text := Tiers([]Entry{{Name: "Tier 3", Search: result.Search{Runs: runs}}})
		require.Equal(t, warns, strings.Contains(text, "the machine was busy"), text)
	}
}
