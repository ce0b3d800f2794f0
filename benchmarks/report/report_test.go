package report

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"likectl/benchmarks/load"
	"likectl/benchmarks/result"
	"likectl/testcontainers/support/longtest"
)

type get struct{}

func (get) Next(b []byte) ([]byte, load.Kind) {
	return append(b, "GET / HTTP/1.1\r\nHost: test\r\n\r\n"...), 0
}

func (get) Answered(load.Kind, int, []byte) string { return "" }

// measure runs a load against a server with a delay and jitter. The jitter is seeded, or one comparison in 200 would
// differ by chance.
func measure(ctx context.Context, delay time.Duration, rate float64, d time.Duration) (result.Run, error) {
	var requests atomic.Uint64
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		scatter := rand.New(rand.NewPCG(1, requests.Add(1))).ExpFloat64()
		<-time.After(delay + time.Duration(scatter*float64(delay)/10))
		w.WriteHeader(http.StatusOK)
	}))
	defer s.Close()
	r := result.Run{Wanted: rate, Workload: result.Workload{Name: "write", Connections: 32}, Invalid: []string{}}
	got, err := load.Run(ctx, load.Config{
		Network: "tcp", Address: strings.TrimPrefix(s.URL, "http://"), Connections: 32, Rate: rate, Duration: d, Timeout: 10 * time.Second,
		Kinds: 1, Source: func(int) load.Source { return get{} },
		Tick: func(in load.Interval) {
			r.Series = append(r.Series, result.Point{At: in.At.Seconds(), OK: in.OK, P50: float64(in.P50) / 1e6, P99: float64(in.P99) / 1e6})
		},
	})
	if err != nil {
		return r, err
	}
	k := result.Kind{Name: "write", Sent: got.Kinds[0].Sent, OK: got.Kinds[0].OK, Rate: float64(got.Kinds[0].OK) / got.Took.Seconds()}
	k.Latency, err = result.NewLatency(got.Kinds[0].Latency)
	r.Kinds, r.Achieved = []result.Kind{k}, k.Rate
	return r, err
}

func TestCompareSeesAFifthMoreDelayAndNothingElse(t *testing.T) {
	longtest.Only(t, "benchmarks")
	var old, same, slower result.Run
	var runs errgroup.Group // concurrently, so that noise affects all equally
	for run, delay := range map[*result.Run]time.Duration{&old: 30 * time.Millisecond, &same: 30 * time.Millisecond, &slower: 36 * time.Millisecond} {
		runs.Go(func() (err error) {
			*run, err = measure(t.Context(), delay, 200, 16*time.Second)
			return err
		})
	}
	require.NoError(t, runs.Wait())
	c, err := Compare([]result.Run{old}, []result.Run{same})
	require.NoError(t, err)
	var b strings.Builder
	require.NoError(t, c.Text(&b))
	require.False(t, c.Different(), b.String())
	require.Contains(t, b.String(), "no difference")

	c, err = Compare([]result.Run{old}, []result.Run{slower})
	require.NoError(t, err)
	b.Reset()
	require.NoError(t, c.Text(&b))
	require.True(t, c.Different(), b.String())
	require.InDelta(t, 0.2, c.Differences[0].Change, 0.05, b.String())
	require.Contains(t, b.String(), "p50")
	require.Contains(t, b.String(), "DIFFERS")
	require.Equal(t, "seconds", c.Samples)
}

// few returns runs with values around a centre.
func few(n int, p50 float64, seed uint64) []result.Run {
	r := rand.New(rand.NewPCG(seed, 1))
	runs := make([]result.Run, n)
	for i := range runs {
		v := p50 * (1 + r.NormFloat64()/50)
		runs[i] = result.Run{
			Workload: result.Workload{Name: "write"}, Achieved: 1000, Invalid: []string{},
			Kinds: []result.Kind{{Name: "write", Latency: result.Latency{P50: v, P99: 3 * v, Mean: v}}},
		}
	}
	return runs
}

func TestEightRunsAreComparedAsRuns(t *testing.T) {
	c, err := Compare(few(8, 10, 1), few(8, 10, 2))
	require.NoError(t, err)
	require.Equal(t, "runs", c.Samples)
	require.False(t, c.Different())
	c, err = Compare(few(8, 10, 1), few(8, 12, 2))
	require.NoError(t, err)
	require.True(t, c.Different())
	five := func(p50 float64) (runs []result.Run) {
		for i, r := range few(5, p50, 1) {
			r.Series = []result.Point{{At: 1, OK: 10, P50: p50 + float64(i), P99: p50}}
			runs = append(runs, r)
		}
		return runs
	}
	c, err = Compare(five(10), five(1000))
	require.ErrorContains(t, err, "too few", "no difference could ever show")
	_, err = json.Marshal(c)
	require.NoError(t, err)
}

func TestCompareRefusesWhatCannotBeCompared(t *testing.T) {
	good := few(1, 10, 1)
	bad := few(1, 10, 1)
	bad[0].Invalid = []string{"2 counts differ"}
	_, err := Compare(good, bad)
	require.ErrorContains(t, err, "invalid (2 counts differ)")
	other := few(1, 10, 1)
	other[0].Wanted = 7
	_, err = Compare(good, other)
	require.ErrorContains(t, err, "differ in what was asked for")
	other[0].Late.P99 = 3
	_, err = Compare(other, other)
	require.ErrorContains(t, err, "the generator was 3.00 ms late")
	_, err = Compare(nil, good)
	require.Error(t, err)
}

func TestFormats(t *testing.T) {
	run, err := measure(t.Context(), time.Millisecond, 50, 2*time.Second)
	require.NoError(t, err)
	runs := append([]result.Run{run}, few(3, 10, 1)...)
	runs[3].Invalid = []string{"the backlog was <full>"}
	path := filepath.Join(t.TempDir(), "r.json")
	require.NoError(t, result.Write(path, runs...))
	read, err := result.Read(path)
	require.NoError(t, err)
	require.Equal(t, runs, read)
	entries, err := Read([]string{path})
	require.NoError(t, err)
	want := map[string][]string{
		"text":     {"INVALID: the backlog was <full>", "VALID\n", "P99.9"},
		"markdown": {"| write | 50 |", `the backlog was \<full>`},
		"html":     {"Latency by percentile", ">P90<", "no. 4", "&lt;full&gt;", "<svg"},
		"go":       {"BenchmarkLoad/workload=write/kind=write/rate=50/conns=32 ", " ns/op"},
	}
	for _, format := range Formats() {
		var b strings.Builder
		require.NoError(t, Write(&b, format, entries))
		for _, w := range want[format] {
			require.Contains(t, b.String(), w, format)
		}
		if format == "html" {
			wellFormed(t, b.String())
		}
	}
	require.Error(t, Write(io.Discard, "pdf", entries))
}

// wellFormed checks that the page's body is valid XML, and that it loads and runs nothing.
func wellFormed(t *testing.T, page string) {
	t.Helper()
	_, body, _ := strings.Cut(page, "</head>")
	d := xml.NewDecoder(strings.NewReader("<html>" + body))
	for {
		_, err := d.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		require.NoError(t, err)
	}
	require.NotRegexp(t, `src=|href=|url\(|<script|ZgotmplZ|NaN`, page)
}
