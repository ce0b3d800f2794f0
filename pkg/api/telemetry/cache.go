package telemetry

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// cache holds the cache and spool metrics, from tier 2 on.
type cache struct {
	reads, degraded, told, passes, spooled, replayed *prometheus.CounterVec
	took                                             *prometheus.HistogramVec
	drained, compared, wrong                         prometheus.Counter
	dirty                                            prometheus.Gauge
}

func newCache(r prometheus.Registerer) *cache {
	counters := func(name, help string, labels ...string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
		r.MustRegister(c)
		return c
	}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		r.MustRegister(c)
		return c
	}

	c := &cache{
		reads:    counters("likectl_cache_reads_total", "Count and membership reads, by the source of the result.", "kind", "result"),
		degraded: counters("likectl_degraded_reads_total", "Counts and memberships that were not read, because the caches were out of order and the database was busy.", "kind"),
		told:     counters("likectl_cache_told_total", "Redis cache entries that writes leased or updated.", "what", "result"),
		passes:   counters("likectl_cache_passes_total", "Repair passes over transactions whose cache updates may be missing.", "result"),
		spooled:  counters("likectl_spool_accepted_total", "Attempts to spool an operation while a backend is down.", "result"),
		replayed: counters("likectl_spool_replayed_total", "Spooled operations replayed.", "result"),
		took: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "likectl_cache_told_duration_seconds", Help: "Duration of one round trip that leases or updates cache entries.", Buckets: latencyBuckets,
		}, []string{"what"}),
		drained:  counter("likectl_cache_drained_total", "Transactions whose missing cache updates a repair pass made."),
		compared: counter("likectl_cache_compared_total", "Cached counts checked by scheduled reconciliation."),
		wrong:    counter("likectl_cache_wrong_total", "Cached counts that were wrong and were replaced."),
		dirty: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "likectl_cache_dirty_rows", Help: "Transactions whose cache updates were missing in the last repair pass.",
		}),
	}
	r.MustRegister(c.took, c.dirty)

	// Create the series at 0, so that the first event shows as an increase.
	for _, kind := range []string{"counters", "edges"} {
		c.degraded.WithLabelValues(kind)
		for _, result := range []string{"near", "hit", "miss", "stale", "failed"} {
			c.reads.WithLabelValues(kind, result)
		}
	}
	for _, result := range []string{"ok", "failed"} {
		for _, what := range []string{"marks", "puts"} {
			c.told.WithLabelValues(what, result)
		}
		c.passes.WithLabelValues(result)
		c.spooled.WithLabelValues(result)
		c.replayed.WithLabelValues(result)
	}
	for _, what := range []string{"marks", "puts"} {
		c.took.WithLabelValues(what)
	}
	return c
}

func result(err error) string {
	if err != nil {
		return "failed"
	}
	return "ok"
}

// CacheRead records n cache lookups with the given result. The kind is "counters" or "edges".
func (m *Metrics) CacheRead(kind, result string, n int) {
	if n > 0 {
		m.cache.reads.WithLabelValues(kind, result).Add(float64(n))
	}
}

// ReadsDegraded records n reads that were skipped because the database was busy. The kind is as in [Metrics.CacheRead].
func (m *Metrics) ReadsDegraded(kind string, n int) {
	m.cache.degraded.WithLabelValues(kind).Add(float64(n))
}

// CacheTold records a request that leased or wrote n cache entries.
func (m *Metrics) CacheTold(what string, n, failed int, took time.Duration) {
	m.cache.told.WithLabelValues(what, "ok").Add(float64(n - failed))
	m.cache.told.WithLabelValues(what, "failed").Add(float64(failed))
	m.cache.took.WithLabelValues(what).Observe(took.Seconds())
}

// CacheDrained records a cache repair pass, and the number of rows that it found in cache_dirty.
func (m *Metrics) CacheDrained(rows int, _ time.Duration, err error) {
	m.cache.passes.WithLabelValues(result(err)).Inc()
	m.cache.drained.Add(float64(rows))
	m.cache.dirty.Set(float64(rows))
}

// CacheCompared records how many cached counts a scheduled reconciliation checked, and how many were wrong.
func (m *Metrics) CacheCompared(present, wrong int) {
	m.cache.compared.Add(float64(present))
	m.cache.wrong.Add(float64(wrong))
}

// Spooled records operations that were given to the spool.
func (m *Metrics) Spooled(n int, err error) {
	m.cache.spooled.WithLabelValues(result(err)).Add(float64(n))
}

// Replayed records operations that left the spool.
func (m *Metrics) Replayed(n int, err error) {
	m.cache.replayed.WithLabelValues(result(err)).Add(float64(n))
}
