package telemetry

import (
	"errors"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"likectl/pkg/likes"
)

// logs holds the log and aggregator metrics, from tier 3 on.
type logs struct {
	applied, failed, published, noted, letters, out *prometheus.CounterVec
	took, events                                    *prometheus.HistogramVec
	watchFailed                                     prometheus.Counter
	age                                             prometheus.Gauge
}

func newLogs(r prometheus.Registerer) *logs {
	counters := func(name, help string, labels ...string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
		r.MustRegister(c)
		return c
	}
	histogram := func(name, help string, buckets []float64) *prometheus.HistogramVec {
		h := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets}, []string{"database"})
		r.MustRegister(h)
		return h
	}

	l := &logs{
		took:      histogram("likectl_window_duration_seconds", "Duration of the transaction that applies one window of the log.", latencyBuckets),
		events:    histogram("likectl_window_events", "Log records per window.", prometheus.ExponentialBuckets(1, 4, 9)),
		applied:   counters("likectl_window_applied_total", "Edges and events in windows that were new to the database.", "database"),
		failed:    counters("likectl_window_failures_total", "Windows that failed and are retried.", "database", "reason"),
		published: counters("likectl_counters_published_total", "Counts published to the cache.", "result"),
		noted:     counters("likectl_recents_noted_total", "Operations written to the cache before a database has them.", "result"),
		letters:   counters("likectl_dead_letters_total", "Log records that cannot be applied, by whether they reached the dead-letter topic.", "result"),
		out:       counters("likectl_out_of_log_total", "Times that needed records were missing from the log.", "what"),
		watchFailed: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "likectl_cache_watch_failures_total", Help: "Failed reads of aggregator heartbeats from the cache.",
		}),
		age: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "likectl_cache_told_age_seconds", Help: "Age of the oldest aggregator heartbeat.",
		}),
	}
	r.MustRegister(l.watchFailed, l.age)

	// Create the series at 0, so that the first event shows as an increase.
	for _, v := range []*prometheus.CounterVec{l.published, l.noted, l.letters} {
		v.WithLabelValues("ok")
		v.WithLabelValues("failed")
	}
	for _, what := range []string{"expired", "lost"} {
		l.out.WithLabelValues(what)
	}
	l.took.WithLabelValues("0")
	l.events.WithLabelValues("0")
	l.applied.WithLabelValues("0")
	for _, reason := range []string{"unavailable", "fenced", "uncertain", "refused"} {
		l.failed.WithLabelValues("0", reason)
	}
	return l
}

// LogWindow records an attempt to apply a batch of log records (a window) to a database.
func (m *Metrics) LogWindow(cluster, events, applied int, took time.Duration, err error) {
	of := strconv.Itoa(cluster)
	if err != nil {
		reason := "unavailable"
		switch {
		case errors.Is(err, likes.ErrFenced):
			reason = "fenced"
		case errors.Is(err, likes.ErrUncertain):
			reason = "uncertain"
		case errors.Is(err, likes.ErrInvalid):
			reason = "refused"
		}
		m.logs.failed.WithLabelValues(of, reason).Inc()
		return
	}
	m.logs.took.WithLabelValues(of).Observe(took.Seconds())
	m.logs.events.WithLabelValues(of).Observe(float64(events))
	m.logs.applied.WithLabelValues(of).Add(float64(applied))
}

// LogPublished records an attempt to write n counters to the cache, and how many of them failed.
func (m *Metrics) LogPublished(_, n, failed int, _ time.Duration) {
	results(m.logs.published, n, failed)
}

// LogNoted records an attempt to write n recent operations to the cache, and how many of them failed.
func (m *Metrics) LogNoted(n, failed int, _ time.Duration) { results(m.logs.noted, n, failed) }

func results(v *prometheus.CounterVec, n, failed int) {
	v.WithLabelValues("ok").Add(float64(n - failed))
	v.WithLabelValues("failed").Add(float64(failed))
}

// LogDeadLetter counts a log record that cannot be applied. The error is the result of copying it to the
// dead-letter topic.
func (m *Metrics) LogDeadLetter(err error) {
	if err != nil {
		results(m.logs.letters, 1, 1)
		return
	}
	results(m.logs.letters, 1, 0)
}

// LogOutOf counts a gap in the log, where records disappeared before they were applied. If lost is true, the log
// was truncated. Otherwise the records expired.
func (m *Metrics) LogOutOf(lost bool) {
	if lost {
		m.logs.out.WithLabelValues("lost").Inc()
		return
	}
	m.logs.out.WithLabelValues("expired").Inc()
}

// LogWatched records a poll of the aggregators' heartbeats.
func (m *Metrics) LogWatched(age time.Duration, err error) {
	if err != nil {
		m.logs.watchFailed.Inc()
	}
	m.logs.age.Set(age.Seconds())
}
