package dashboard

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/api/metricsclient"
	"likectl/pkg/api/telemetry"
	"likectl/pkg/base/breaker"
)

func healthy() (Instance, metricsclient.Signals) {
	in := Instance{
		Admin: "http://admin", Data: "data", Store: "-c file", Regions: []string{"us", "eu"}, Migration: &Migration{},
		Status: breaker.Status{Mode: breaker.Full, Backends: []breaker.BackendStatus{{Name: "redis", Up: true}}},
	}
	return in, metricsclient.Signals{ // every figure is at its threshold
		View: metricsclient.View{
			Seconds: 30, Writes: 500, Reads: 500, Errors: 1, LagSeconds: 10, Told: 10,
			WriteLatency: metricsclient.Latency{P99: new(100.0)}, ReadLatency: metricsclient.Latency{P99: new(50.0)},
		},
		CacheReads: 1000, CacheHits: 900, LikesOnly: 100, Repeats: 20, RateLimited: 100, HotItems: 5000, MirrorLag: map[string]float64{"eu": 30},
	}
}

func TestEachFaultGivesOneFinding(t *testing.T) {
	const doctor, top = "likectl doctor -c file", "likectl top --admin http://admin --data data"
	for what, c := range map[string]struct {
		fault  func(*Instance, *metricsclient.Signals)
		urgent bool
		run    string
	}{
		"redis is down": {func(in *Instance, s *metricsclient.Signals) {
			in.Status.Backends[0].Up, s.Away, s.CacheHits, s.Told = false, []string{"redis"}, 0, 60 // its consequences are no findings
		}, false, doctor},
		"kafka is down": {func(in *Instance, _ *metricsclient.Signals) {
			in.Status = breaker.Status{Mode: breaker.ReadOnly, Backends: []breaker.BackendStatus{{Name: "kafka"}}}
		}, true, doctor},
		"The spool is full":                       {func(in *Instance, _ *metricsclient.Signals) { in.Status.Full, in.Status.Spooled = true, 9 }, true, "likectl spool status --data data"},
		"Writes wait in the spool: 3":             {func(in *Instance, _ *metricsclient.Signals) { in.Status.Spooled = 3 }, false, "likectl spool status --data data"},
		"0.2 % of requests fail":                  {func(_ *Instance, s *metricsclient.Signals) { s.Errors = 2 }, true, doctor},
		"Counts are 11 s behind the log":          {func(_ *Instance, s *metricsclient.Signals) { s.LagSeconds = 11 }, true, doctor},
		"Counts are 12 s behind the log":          {func(_ *Instance, s *metricsclient.Signals) { s.Told = 12 }, true, doctor},
		"Writes are slow: P99 is 101 ms":          {func(_ *Instance, s *metricsclient.Signals) { *s.WriteLatency.P99++ }, false, top},
		"Reads are slow: P99 is 51 ms":            {func(_ *Instance, s *metricsclient.Signals) { *s.ReadLatency.P99++ }, false, top},
		"Only 89 % of counts come from the cache": {func(_ *Instance, s *metricsclient.Signals) { s.CacheHits -= 10 }, false, doctor},
		"5001 items are hot":                      {func(_ *Instance, s *metricsclient.Signals) { s.HotItems++ }, false, top},
		"21 % of likes are repeats":               {func(_ *Instance, s *metricsclient.Signals) { s.Repeats++ }, false, top},
		"11 % of requests are rate-limited":       {func(_ *Instance, s *metricsclient.Signals) { s.RateLimited = 110 }, false, "likectl config print -c file"},
		"Nothing has arrived from eu for 31 s":    {func(_ *Instance, s *metricsclient.Signals) { s.MirrorLag["eu"]++ }, true, "likectl regions -c file"},
		"Log records left to recount: 7":          {func(_ *Instance, s *metricsclient.Signals) { s.RecountLeft = 7 }, false, doctor},
		"Counts may be wrong after a restore or failover": {
			func(_ *Instance, s *metricsclient.Signals) { s.RecountIncomplete = true }, true, "likectl reconcile --all --restart --admin http://admin --data data",
		},
		"Counts differ from those of eu": {
			func(_ *Instance, s *metricsclient.Signals) { s.Diverged = map[string]float64{"eu": 1} }, false, "likectl regions verify -c file",
		},
		"2 % of counters were wrong in the last reconciliation": {
			func(_ *Instance, s *metricsclient.Signals) { s.Drift = 0.02 }, true, "likectl reconcile --all --admin http://admin --data data",
		},
		"The migration is not advancing": {
			func(in *Instance, _ *metricsclient.Signals) { in.Migration.Stalled = true }, false, "likectl migrate status --admin http://admin --data data",
		},
	} {
		in, s := healthy()
		require.Empty(t, findProblems(&in, &s))
		c.fault(&in, &s)
		require.Empty(t, notes(&in, &s), what)
		found := findProblems(&in, &s)
		require.Len(t, found, 1, what)
		require.Equal(t, finding{c.urgent, what, found[0].Means, c.run, found[0].Panel}, found[0])
		require.Contains(t, append(titles(), ""), found[0].Panel)
	}
}

func TestAQuietSiteMayMissTheCache(t *testing.T) {
	in, s := healthy()
	s.CacheReads, s.CacheHits = 20, 5
	require.Empty(t, findProblems(&in, &s))
}

func TestAnOutageIsReportedOnce(t *testing.T) {
	in, s := healthy()
	in.Status = breaker.Status{Mode: breaker.ReadOnly, Backends: []breaker.BackendStatus{
		{Name: "postgres", Means: "requests get 503"}, {Name: "writes", Means: "reads work"},
	}}
	s.Errors = s.Writes
	require.Equal(t, []finding{{true, "postgres is down", "requests get 503. 50 % of requests fail", "likectl doctor -c file", "Error rate"}}, findProblems(&in, &s))

	in.Status.Backends[0].Up, s.Errors = true, 0
	require.Equal(t, []finding{{true, "The database refuses writes", "reads work", "likectl doctor -c file", ""}}, findProblems(&in, &s))
}

func TestUrgentFindingsComeFirstAndFewRequestsAreNotJudged(t *testing.T) {
	in, s := healthy()
	in.Status.Spooled, s.LagSeconds = 1, 60
	s.Writes, s.Errors, s.RateLimited, s.WriteLatency.P99 = 1, 0, 0, new(900.0)
	found := findProblems(&in, &s)
	require.Len(t, found, 2)
	require.Equal(t, "Kafka lag", found[0].Panel)
}

func TestLightTrafficBeyondAThresholdIsNoted(t *testing.T) {
	in, s := healthy()
	s.Writes, s.Reads, s.CacheReads, s.CacheHits, s.LikesOnly, s.Repeats, s.RateLimited, s.Errors = 0.4, 0.1, 1, 1, 0.4, 0, 0, 0
	require.Empty(t, notes(&in, &s), "few requests that are all fast")

	*s.WriteLatency.P99 = 2485
	require.Empty(t, findProblems(&in, &s))
	require.Equal(t, []note{{"Too little traffic to judge write latency", "P99 is 2485 ms, in a sample of only 12. A verdict needs 100."}}, notes(&in, &s))

	*s.ReadLatency.P99, s.CacheHits, s.Repeats, s.RateLimited = 51, 0, 0.4, 0.4
	require.Empty(t, findProblems(&in, &s))
	require.Len(t, notes(&in, &s), 5)
}

func TestAMigrationSaysWhatItWaitsFor(t *testing.T) {
	in, s := healthy()
	in.Migration.Waiting = "limited to 10 rows/s by --max-rate"
	require.Empty(t, findProblems(&in, &s))
	require.Equal(t, []note{{"The migration is waiting", in.Migration.Waiting}}, notes(&in, &s))

	in.Migration = &Migration{Stalled: true, Waiting: "instance a cannot reach cassandra"}
	require.Empty(t, notes(&in, &s))
	require.Contains(t, findProblems(&in, &s)[0].Means, "instance a cannot reach cassandra")
}

func TestHistoryIsBoundedAndFindingsExpire(t *testing.T) {
	m := telemetry.New()
	d := New(m.Gatherer(), func() Instance { return Instance{Tier: 1} })
	mux := http.NewServeMux()
	d.Register(mux)
	get := func() (s state) {
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/dashboard/state", nil))
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), &s))
		return s
	}
	require.Empty(t, get().Times)

	m.Request("read", "GET /v1/count", http.StatusServiceUnavailable, time.Millisecond)
	d.sample()
	s := get()
	require.Equal(t, "100 % of requests fail", s.Findings[0].What)
	require.Equal(t, []*float64{new(100.0)}, s.Panels[2].Series[0].Values)
	require.Equal(t, []*float64{nil}, s.Panels[3].Series[0].Values, "tier 1 has no log")

	for range history / interval {
		d.sample()
	}
	s = get()
	require.Len(t, s.Times, int(history/interval))
	require.Nil(t, s.Panels[2].Series[0].Values[0])
	require.Empty(t, s.Findings)
}

func titles() (all []string) {
	for _, p := range panels {
		all = append(all, p.Title)
	}
	return all
}

func TestGrafanaHasTheSamePanelsAndThresholds(t *testing.T) {
	text, err := os.ReadFile("../../../configs/grafana/likectl.json")
	require.NoError(t, err)
	var grafana struct {
		Panels []struct {
			Title       string
			FieldConfig struct {
				Defaults struct {
					Thresholds struct{ Steps []struct{ Value float64 } }
				}
			}
		}
	}
	require.NoError(t, json.Unmarshal(text, &grafana))
	limits := map[string]float64{}
	for _, p := range grafana.Panels {
		steps := p.FieldConfig.Defaults.Thresholds.Steps
		limits[p.Title] = steps[len(steps)-1].Value
	}
	for _, p := range panels {
		require.Contains(t, limits, p.Title)
		require.InDelta(t, p.Limit, limits[p.Title], 0, p.Title)
	}
}
