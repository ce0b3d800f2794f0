// Package dashboard serves a page with one instance's health and its metrics of the last 15 minutes.
//
// The server keeps the history, so that a page opened after an alert shows how the trouble
// began. Like /metrics, these routes expose no item or user ids, so they need no token.
// The page fetches hot items and look-ups from the admin API, which does need a token.
package dashboard

import (
	"context"
	"embed"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"likectl/pkg/api/metricsclient"
	"likectl/pkg/base/breaker"
	"likectl/pkg/base/retry"
)

//go:embed web/index.html web/style.css web/main.js
var web embed.FS

const (
	interval = 2 * time.Second
	history  = 15 * time.Minute
	// findingsPeriod is the period of recent metrics that is checked for problems. It spans several samples, so that warnings
	// on the page do not flicker.
	findingsPeriod = 30 * time.Second
)

// Instance holds facts about the process that are not in its metrics.
type Instance struct {
	Host         string   `json:"host"`
	Version      string   `json:"version"`
	Architecture string   `json:"architecture"`
	Tier         int      `json:"tier"`
	Roles        []string `json:"roles"`
	// Substitutes names the backends for which this process runs a substitute.
	Substitutes []string `json:"-"`
	// Region is this instance's region. Regions has the names of all regions, starting with the home region.
	Region  string   `json:"region"`
	Regions []string `json:"-"`
	// Migration is nil unless a migration is in progress.
	Migration *Migration     `json:"migration"`
	Status    breaker.Status `json:"-"`
	// Admin is the URL of the admin listener, Data is the data folder, and Store holds the command-line flags that
	// select the backends. The page inserts them into suggested commands, so they must be quoted for a shell.
	Admin string `json:"-"`
	Data  string `json:"data"`
	Store string `json:"-"`
	// Changes is true if the change feed is on.
	Changes bool `json:"-"`
}

// Migration is the state of a move between tiers.
type Migration struct {
	From  int    `json:"from"`
	To    int    `json:"to"`
	Phase string `json:"phase"`
	Work  string `json:"work"`
	Done  int64  `json:"done"`
	Total int64  `json:"total"`
	// Stalled is true if the migration is paused, is retrying after an error, or lacks an instance or a backend.
	Stalled bool `json:"stalled"`
	// Waiting is the reason why the migration is stalled or slowed, if one is known.
	Waiting string `json:"waiting"`
}

// Dashboard samples an instance's metrics and serves the page. It is safe for concurrent use.
type Dashboard struct {
	metrics  prometheus.Gatherer
	instance func() Instance

	mu       sync.Mutex
	readings []*metricsclient.Reading // recent raw metrics, which are checked for problems
	samples  []metricsclient.Signals  // the history, one sample per interval
}

// New returns a dashboard whose history begins now.
func New(metrics prometheus.Gatherer, instance func() Instance) *Dashboard {
	return &Dashboard{metrics: metrics, instance: instance, readings: []*metricsclient.Reading{metricsclient.Gather(metrics)}}
}

// Run records the history until the context ends.
func (d *Dashboard) Run(ctx context.Context) {
	for retry.Sleep(ctx, interval) == nil {
		d.sample()
	}
}

func (d *Dashboard) sample() {
	now := metricsclient.Gather(d.metrics)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.samples = keep(d.samples, metricsclient.SignalsBetween(d.readings[len(d.readings)-1], now), int(history/interval))
	d.readings = keep(d.readings, now, int(findingsPeriod/interval)+1)
}

// keep appends a value, and drops the oldest values if the slice would exceed the limit. It
// never modifies existing elements, so a concurrent request can keep reading the old slice.
func keep[T any](all []T, value T, limit int) []T {
	return append(all[max(0, len(all)+1-limit):], value)
}

// Register adds the routes under /dashboard.
func (d *Dashboard) Register(mux *http.ServeMux) {
	for path, file := range map[string]string{"": "index.html", "/{$}": "index.html", "/style.css": "style.css", "/main.js": "main.js"} {
		mux.HandleFunc("GET /dashboard"+path, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Security-Policy", "default-src 'self'; img-src data:; form-action 'none'; frame-ancestors 'none'")
			w.Header().Set("Cache-Control", "no-cache")
			http.ServeFileFS(w, r, web, "web/"+file)
		})
	}
	mux.HandleFunc("GET /dashboard/state", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "no-store")
		_ = json.NewEncoder(w).Encode(d.state()) // the page polls again after a failure
	})
}

// state is everything that the page shows. It must match the type in web/state.ts.
type state struct {
	Instance
	Mode     breaker.Mode `json:"mode"`
	Backends []backend    `json:"backends"`
	Peers    []peer       `json:"peers"`
	Findings []finding    `json:"findings"`
	Notes    []note       `json:"notes"`
	// Interval is the time between two samples. Judged is the recent period that was checked to produce
	// Findings. Both are in seconds.
	Interval float64 `json:"interval_s"`
	Judged   float64 `json:"judged_s"`
	// Times holds the end time of each sample, in Unix seconds.
	Times  []float64 `json:"times"`
	Panels []plot    `json:"panels"`
}

type backend struct {
	Name       string    `json:"name"`
	Up         bool      `json:"up"`
	Since      time.Time `json:"since"`
	Substitute bool      `json:"substitute"`
}

// peer is the replication status of a region. Lag and Diverged are nil if this instance does not measure them.
type peer struct {
	Name     string   `json:"name"`
	Lag      *float64 `json:"lag"`
	Diverged *float64 `json:"diverged"`
}

func (d *Dashboard) state() state {
	d.mu.Lock()
	readings, samples := d.readings, d.samples
	d.mu.Unlock()
	in, recent := d.instance(), metricsclient.SignalsBetween(readings[0], readings[len(readings)-1])
	s := state{
		Instance: in, Mode: in.Status.Mode, Findings: findProblems(&in, &recent), Notes: notes(&in, &recent), Panels: plots(&in, samples),
		Backends: []backend{}, Peers: []peer{}, Times: make([]float64, len(samples)),
		Interval: interval.Seconds(), Judged: findingsPeriod.Seconds(),
	}
	for i := range samples {
		s.Times[i] = float64(samples[i].At.UnixMilli()) / 1000
	}
	for _, b := range in.Status.Backends {
		substitute := slices.ContainsFunc(in.Substitutes, func(name string) bool { return strings.EqualFold(name, b.Name) })
		s.Backends = append(s.Backends, backend{b.Name, b.Up, b.Since, substitute})
	}
	for _, name := range in.Regions {
		s.Peers = append(s.Peers, peer{name, lookup(recent.MirrorLag, name), lookup(recent.Diverged, name)})
	}
	return s
}

func lookup(values map[string]float64, name string) *float64 {
	if v, ok := values[name]; ok {
		return &v
	}
	return nil
}
