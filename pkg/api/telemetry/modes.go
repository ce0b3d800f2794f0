package telemetry

import (
	"github.com/prometheus/client_golang/prometheus"

	"likectl/pkg/base/breaker"
)

// modeMetrics exports the degradation mode and the state of the backends and the spool. It reads them at scrape
// time.
type modeMetrics struct {
	status                                             func() breaker.Status
	mode, seconds, up, transitions, operations, oldest *prometheus.Desc
}

var _ prometheus.Collector = (*modeMetrics)(nil)

// Modes registers the metrics for the degradation mode, the backends and the spool. Call it once.
func (m *Metrics) Modes(status func() breaker.Status) {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, labels, nil)
	}
	m.registry.MustRegister(&modeMetrics{
		status:      status,
		mode:        desc("likectl_mode", "Mode of operation: 1 is normal, 2 to 5 are degraded."),
		seconds:     desc("likectl_mode_seconds_total", "Time in each mode.", "mode"),
		up:          desc("likectl_backend_up", "1 if the backend is up, 0 if it is down.", "backend"),
		transitions: desc("likectl_backend_transitions_total", "Times the backend's circuit breaker opened (to down) or closed (to up).", "backend", "to"),
		operations:  desc("likectl_spool_operations", "Operations acknowledged with 202 that wait in the spool."),
		oldest:      desc("likectl_spool_oldest_seconds", "Age of the oldest spooled operation; 0 if there is none."),
	})
}

// Describe implements [prometheus.Collector].
func (l *modeMetrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{l.mode, l.seconds, l.up, l.transitions, l.operations, l.oldest} {
		ch <- d
	}
}

// Collect implements [prometheus.Collector].
func (l *modeMetrics) Collect(ch chan<- prometheus.Metric) {
	s := l.status()
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	counter := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, v, labels...)
	}
	gauge(l.mode, float64(s.Mode))
	for mode := breaker.Full; mode <= breaker.Static; mode++ {
		counter(l.seconds, s.Spent[mode].Seconds(), mode.String())
	}
	for _, b := range s.Backends {
		up, closed := 0.0, b.Opened
		if b.Up {
			up = 1
		} else {
			closed-- // the breaker has not closed since it last opened
		}
		gauge(l.up, up, b.Name)
		counter(l.transitions, float64(b.Opened), b.Name, "down")
		counter(l.transitions, float64(closed), b.Name, "up")
	}
	gauge(l.operations, float64(s.Spooled))
	gauge(l.oldest, s.Oldest.Seconds())
}
