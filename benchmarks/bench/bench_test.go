package bench

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/stretchr/testify/require"

	"likectl/benchmarks/load"
	"likectl/benchmarks/result"
	"likectl/benchmarks/workload"
)

func TestFindStopsAtTheKnee(t *testing.T) {
	for _, knee := range []float64{0.5, 40, 1234, 90_000} {
		tried := 0
		found, err := Find(t.Context(), Config{Preload: 10}, Search{
			From: 100, To: 50_000, Precision: 0.05,
			Tried: func(*result.Run) { tried++ },
			run: func(_ context.Context, c Config) (result.Run, error) {
				require.Equal(t, tried > 0, c.loaded, "the preload is made once")
				require.EqualValues(t, tried, c.Seed, "no run repeats the likes of another")
				r := result.Run{Wanted: c.Rate}
				if c.Rate > knee {
					r.Invalid = []string{"slow"}
				}
				return r, nil
			},
		})
		require.NoError(t, err)
		require.Len(t, found.Runs, tried)
		held, missed := result.Search{Runs: found.Runs}.Knee()
		require.InDelta(t, found.Knee, cmp.Or(held, &result.Run{}).Wanted, 0, "a report finds the same knee")
		require.InDelta(t, found.Missed, cmp.Or(missed, &result.Run{}).Wanted, 0)
		switch {
		case knee < 2:
			require.Zero(t, found.Knee)
			require.Equal(t, "slow", found.Why)
		case knee > 50_000:
			require.InDelta(t, 50_000, found.Knee, 0)
			require.Zero(t, found.Missed)
		default:
			require.LessOrEqual(t, found.Knee, knee)
			require.InEpsilon(t, knee, found.Knee, 0.06)
			require.InDelta(t, 0.7*found.Knee, found.Runs[len(found.Runs)-1].Wanted, 1)
		}
	}
}

// If the generator is the bottleneck at the first rate, the search has no result.
func TestFindEndsWhereTheGeneratorIsTheLimit(t *testing.T) {
	_, err := Find(t.Context(), Config{}, Search{
		From: 100, To: 1000, Precision: 0.1,
		Tried: func(*result.Run) {},
		run: func(_ context.Context, c Config) (result.Run, error) {
			return result.Run{Wanted: c.Rate, Limited: true, Invalid: []string{"late"}}, nil
		},
	})
	require.ErrorIs(t, err, ErrLimited)
	require.ErrorContains(t, err, "at 100 a second")
}

func TestJudge(t *testing.T) {
	onTime := result.Run{Wanted: 100, Seconds: 10, Workload: result.Workload{Duration: 10}}
	for want, c := range map[string]struct {
		run      result.Run
		got      load.Result
		sent, ok int64
	}{
		"":                     {onTime, load.Result{Due: 1000}, 1000, 995},
		"nothing was sent":     {onTime, load.Result{Due: 1000}, 0, 0},
		"less than 99 %":       {onTime, load.Result{Due: 1000}, 1000, 989},
		"the backlog was full": {onTime, load.Result{Due: 1000, Unsent: 1}, 1000, 1000},
		"99 of 99 requests of the kind write failed": {onTime, load.Result{Due: 10000, Kinds: []load.Stats{{Sent: 99}, {Sent: 9901, OK: 9901}}}, 10000, 9901},
		"1 of 1 requests of the kind write failed":   {result.Run{}, load.Result{Kinds: []load.Stats{{Sent: 1}}}, 1, 0},
		"slower than the wanted":                     {result.Run{Wanted: 100, Seconds: 11, Workload: result.Workload{Duration: 10}}, load.Result{Due: 1000}, 1000, 1000},
	} {
		r := c.run
		judge(&r, c.got, c.sent, c.ok)
		if want == "" {
			require.Empty(t, r.Invalid)
			continue
		}
		require.Len(t, r.Invalid, 1, want)
		require.Contains(t, r.Invalid[0], want)
	}
}

func TestPreloadedEdgesDiffer(t *testing.T) {
	for _, p := range []workload.Population{{Users: 7, Items: 11}, {Users: 10, Items: 10}, {Users: 3, Items: 1}, {Users: 100, Items: 1000}} {
		c := Config{Population: p, ItemNumber: 1}
		seen := map[any]bool{}
		for i := range p.Users * p.Items {
			e := c.edge(i)
			require.NoError(t, e.Validate())
			require.False(t, seen[e], "%v twice", e)
			seen[e] = true
		}
	}
}

// The edges of a large population are spread over all its items.
func TestPreloadedEdgesAreSpread(t *testing.T) {
	c := Config{Population: workload.Population{Users: 100_000, Items: 100_000}, ItemNumber: 1}
	items := map[any]int{}
	for i := range int64(200_000) {
		items[c.edge(i).Item]++
	}
	require.Len(t, items, 100_000)
}

func TestWatchCountsDescendants(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "sh", "-c", "sh -c 'while :; do :; done'")
	require.NoError(t, cmd.Start())
	defer func() { require.Error(t, cmd.Wait()) }()
	defer func() { require.NoError(t, cmd.Process.Kill()) }()
	w := newWatch(map[string]int{"busy": cmd.Process.Pid, "me": os.Getpid()})
	w.start(t.Context(), 0)
	<-w.ready
	require.Eventually(t, func() bool { return w.read()["busy"]-w.from["busy"] > 50*time.Millisecond }, 20*time.Second, 10*time.Millisecond)
	require.Greater(t, w.step()["busy"], 0.0)
	out := w.stop(1000)
	require.Len(t, out, 2)
	require.Positive(t, out[0].PerRequest)
	require.GreaterOrEqual(t, out[1].CPU, out[0].CPU, "a child is counted with its parent")
	for child, p := range processTimes() { // the inner shell outlives the outer one
		if p.parent == cmd.Process.Pid {
			proc, err := os.FindProcess(child)
			require.NoError(t, err)
			require.NoError(t, proc.Kill())
		}
	}
}

func TestCPUOfThisProcessGrows(t *testing.T) {
	before := CPU(os.Getpid())
	require.Eventually(t, func() bool { return CPU(os.Getpid()) > before }, time.Minute, time.Millisecond)
	require.Equal(t, os.Getppid(), processTimes()[os.Getpid()].parent)
}

func TestLatencyKeepsTheWhole(t *testing.T) {
	h := hdrhistogram.New(1, 60_000_000, 3)
	for i := range int64(10_000) {
		require.NoError(t, h.RecordValue(i+1))
	}
	l, err := result.NewLatency(h)
	require.NoError(t, err)
	require.InDelta(t, 9.9, l.P99, 0.02)
	back, err := l.Histogram()
	require.NoError(t, err)
	require.Equal(t, h.ValueAtQuantile(99.9), back.ValueAtQuantile(99.9))
	require.Equal(t, int64(10_000), back.TotalCount())
}
