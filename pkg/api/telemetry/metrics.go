// Package telemetry defines the Prometheus metrics. No label names an item or a user, which keeps cardinality bounded.
package telemetry

import (
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"likectl/pkg/likes"
)

// latencyBuckets are the histogram bounds, in seconds. Each latency goal and alert threshold is one of the bounds,
// so the fraction of requests that meet it needs no interpolation. These values are 50 and 100 ms for writes, 20 and
// 50 ms for reads, and 15 ms for batches.
var latencyBuckets = []float64{.0005, .001, .002, .003, .005, .01, .015, .02, .03, .05, .1, .2, .5, 1, 2.5, 5}

// Metrics holds the instruments of one process. It is safe for concurrent use.
type Metrics struct {
	registry *prometheus.Registry
	requests *prometheus.HistogramVec
	flushes  *prometheus.HistogramVec
	batches  *prometheus.HistogramVec
	failed   *prometheus.CounterVec
	events   prometheus.Counter
	keys     *prometheus.CounterVec
	limited  *prometheus.CounterVec
	shared   sharedLimits
	abuse    abuseMetrics

	operations *operations
	drift      *drift
	cache      *cache
	logs       *logs
	edges      edgeStore
}

// New creates the metrics and registers them with a new registry.
func New() *Metrics {
	m := &Metrics{
		registry: prometheus.NewRegistry(),
		requests: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "likectl_http_request_duration_seconds", Help: "Response time, by kind (read, write or other), route and status.", Buckets: latencyBuckets,
		}, []string{"kind", "route", "status"}),
		flushes: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "likectl_commit_duration_seconds", Help: "Duration of one durable transaction.", Buckets: latencyBuckets,
		}, []string{"kind"}),
		batches: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "likectl_commit_operations", Help: "Operations per durable transaction.",
			Buckets: prometheus.ExponentialBuckets(1, 2, 11),
		}, []string{"kind"}),
		failed: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "likectl_commit_failures_total", Help: "Failed transactions, by reason: unavailable (nothing applied), uncertain or other.",
		}, []string{"kind", "reason"}),
		events: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "likectl_events_forgotten_total", Help: "Event ids of views and shares deleted after their retention.",
		}),
		keys: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "likectl_auth_key_reads_total", Help: "Reloads of token keys, by entry of auth.keys.",
		}, []string{"source", "result"}),
		limited: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "likectl_rate_limited_total", Help: "Requests refused with 429, by rate-limit bucket.",
		}, []string{"bucket"}),
	}
	m.registry.MustRegister(m.requests, m.flushes, m.batches, m.failed, m.events, m.keys, m.limited,
		buildInfo(), collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))

	m.operations = newOperations(m.registry)
	m.drift = newDrift(m.registry)
	m.shared = newSharedLimits(m.registry)
	m.cache = newCache(m.registry)
	m.logs = newLogs(m.registry)
	m.edges = newEdgeStore(m.registry)

	// Create the series at 0, so that the first failure shows as an increase.
	for _, kind := range []string{"write", "replay", "add", "forget", "append"} {
		for _, reason := range []string{"unavailable", "uncertain", "other"} {
			m.failed.WithLabelValues(kind, reason)
		}
	}
	return m
}

// Request records a completed HTTP request. The route must be a route pattern, not the actual path.
func (m *Metrics) Request(kind, route string, status int, took time.Duration) {
	m.requests.WithLabelValues(kind, route, strconv.Itoa(status)).Observe(took.Seconds())
}

// Flushed records a transaction of n mutations. The kind is a label such as "write", "replay" or "add". For a
// failed transaction, only the failure is recorded, not the duration or size.
func (m *Metrics) Flushed(kind string, n int, took time.Duration, err error) {
	if err != nil {
		m.fail(kind, err)
		return
	}
	m.flushes.WithLabelValues(kind).Observe(took.Seconds())
	m.batches.WithLabelValues(kind).Observe(float64(n))
}

// Forgot records the deletion of n expired event ids.
func (m *Metrics) Forgot(n int, _ time.Duration, err error) {
	m.events.Add(float64(n))
	m.fail("forget", err)
}

func (m *Metrics) fail(kind string, err error) {
	switch {
	case err == nil:
	case errors.Is(err, likes.ErrUnavailable):
		m.failed.WithLabelValues(kind, "unavailable").Inc()
	case errors.Is(err, likes.ErrUncertain):
		m.failed.WithLabelValues(kind, "uncertain").Inc()
	default:
		m.failed.WithLabelValues(kind, "other").Inc()
	}
}

// KeysRead records a reload of an auth.keys source.
func (m *Metrics) KeysRead(source string, err error) {
	result := "ok"
	if err != nil {
		result = "failed"
	}
	m.keys.WithLabelValues(source, result).Inc()
}

// Bucket creates the rejection counter of a rate limiter with the value 0, so that the first rejection shows as an
// increase.
func (m *Metrics) Bucket(name string) { m.limited.WithLabelValues(name) }

// RateLimited records a call that the named rate limiter rejected.
func (m *Metrics) RateLimited(bucket string) { m.limited.WithLabelValues(bucket).Inc() }

// Gauge registers a value that is read when it is scraped.
func (m *Metrics) Gauge(name, help string, read func() float64) {
	m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, read))
}

// Gatherer returns the registry that Handler serves, for reading the metrics in-process.
func (m *Metrics) Gatherer() prometheus.Gatherer { return m.registry }

// Handler serves the metrics in the Prometheus formats.
func (m *Metrics) Handler() http.Handler {
	return promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{Registry: m.registry})
}
