package main

import (
	"image/png"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/stretchr/testify/require"

	"likectl/benchmarks/harness/runner"
	"likectl/benchmarks/load"
	"likectl/testcontainers/support/longtest"
)

func TestTheStepsHaveATableAndAPlot(t *testing.T) {
	o := testOptions("^steps, (sql|tier 1), viral")
	o.out = filepath.Join(t.TempDir(), "report")
	r := results{parts: selected(newLab(o).parts(), o.only)}
	r.Cases = r.parts[0].cases
	r.Cases[0].Samples = []runner.Sample{{Rate: 3049}, {Rate: 10}, {Rate: 20.4}}
	r.Cases[1].Missing = []string{"round 1: no server"}
	require.NoError(t, r.publish(o))

	text := readText(t, o.out+".md")
	require.Contains(t, text, "| | SQL service | Tier 1 |")
	require.Contains(t, text, "| Likes a second on one viral item | 20 | missing |")
	require.Contains(t, text, "| Likes a second on one viral item | 10 to 3,000 | missing |")

	_, err := png.Decode(strings.NewReader(readText(t, o.out+".png")))
	require.NoError(t, err)
}

func TestTheManualQuotesTheStoredSteps(t *testing.T) {
	stored := stepRows(t, "../results/steps.md")
	require.Len(t, stored, 1+len(figures))
	for _, page := range []string{"../../README.md", "../../docs/performance.md"} {
		quoted := stepRows(t, page)
		require.Greater(t, len(quoted), 1, page)
		require.Subset(t, stored, quoted, page)
	}
}

// stepRows returns the heading and the rows of a page's first table that compares the SQL service with tier 1.
func stepRows(t *testing.T, page string) (rows []string) {
	t.Helper()
	text := readText(t, page)
	start := strings.Index(text, "| | SQL service | Tier 1 |")
	require.GreaterOrEqual(t, start, 0, page)

	table, _, _ := strings.Cut(text[start:], "\n\n")
	for row := range strings.SplitSeq(table, "\n") {
		if !strings.HasPrefix(row, "|---") {
			rows = append(rows, row)
		}
	}
	return rows
}

func TestABurstCountsTheLikesOfBothLoads(t *testing.T) {
	run := func(likesSent, likesOK int64) load.Result {
		result := load.Result{Kinds: make([]load.Stats, requestKinds)}
		for i := range result.Kinds {
			result.Kinds[i].Latency = hdrhistogram.New(1, 1000, 1)
		}
		result.Kinds[likeRequest].Sent = likesSent
		result.Kinds[likeRequest].OK = likesOK
		return result
	}
	usual := run(10, 5)
	feeds := &usual.Kinds[feedRequest]
	feeds.Sent = 50
	feeds.OK = 40
	feeds.Errors = map[string]int64{"200 " + countsOnly: 7, "200 " + partialFeeds: 1, "connection": 2}
	usual.Intervals = []load.Interval{{P50: time.Millisecond}, {P50: time.Second}, {At: 2 * time.Minute, P50: time.Minute}}

	got := burstSample(usual, run(90, 75), time.Minute)
	require.InDelta(t, 1000, got.Extra[worstSecond], 0.01)
	require.InDelta(t, 20, got.Extra[failedLikesPercent], 0.01)
	require.InDelta(t, 6, got.Extra[failedFeedsPercent], 0.01, "a feed that lacks items has failed")
	require.InDelta(t, 14, got.Extra[countsOnlyFeedsPercent], 0.01)
}

func TestTheStepsAreMeasured(t *testing.T) {
	longtest.Only(t, "benchmarks")
	r := measureSmall(t, "^steps, (sql|tier 3, 4 databases),", 10)

	viral := find(r.Cases, compared(steps, ownSQL), viralLikes)
	sql, _ := viral.Stage.(*diskSystem)
	require.InDelta(t, sql.users.Users, viral.Samples[0].Done, 1, "a block may hide the item from one user")
	require.GreaterOrEqual(t, viral.Samples[0].Extra[database+"_flushes"], 0.9, "the likes wait for one row, so none share a flush")

	for _, name := range summarize(r.Cases).systems {
		sent := find(r.Cases, compared(steps, name), burst).Samples[0].Done
		require.InDelta(t, 250, sent, 80, "100 requests, and nine times their 17 writes")
	}
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}
