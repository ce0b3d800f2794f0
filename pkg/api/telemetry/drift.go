package telemetry

import (
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"likectl/pkg/jobs/reconcile"
)

// drift holds the metrics of reconciliations run by this process only.
type drift struct {
	checked, repaired, magnitude prometheus.Counter
	found                        *prometheus.CounterVec

	// Results of the last completed full scan.
	ended, ratio, left, age prometheus.Gauge
}

func newDrift(r prometheus.Registerer) *drift {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		r.MustRegister(c)
		return c
	}
	gauge := func(name, help string) prometheus.Gauge {
		g := prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
		r.MustRegister(g)
		return g
	}
	d := &drift{
		checked:   counter("likectl_reconcile_checked_total", "Counters compared with their edges."),
		repaired:  counter("likectl_drift_repaired_total", "Counters that differed from their edges and were repaired."),
		magnitude: counter("likectl_drift_likes_total", "Sum of the absolute differences between counters and their edges."),
		found: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "likectl_drift_found_total", Help: "Counters that differed from their edges, by cause.",
		}, []string{"cause"}),
		ended: gauge("likectl_reconcile_last_end_timestamp_seconds", "End of the last full reconciliation; 0 before the first."),
		ratio: gauge("likectl_drift_ratio", "Share of counters that were wrong in the last full reconciliation."),
		left:  gauge("likectl_drift_left", "Counters that the last full reconciliation left wrong."),
		age:   gauge("likectl_drift_age_seconds", "Upper bound on the age of the drift found by the last full reconciliation; 0 without drift, +Inf if unknown."),
	}
	r.MustRegister(d.found)
	for _, cause := range reconcile.Causes() {
		d.found.WithLabelValues(cause)
	}
	d.found.WithLabelValues(impossible)
	return d
}

// impossible is the value of the "cause" label when a read finds a count that is out of range.
const impossible = "impossible"

// ImpossibleCount records a read of a counter that is negative or absurdly large.
func (m *Metrics) ImpossibleCount() { m.drift.found.WithLabelValues(impossible).Inc() }

// Drifted records a counter that differed from its edges.
func (m *Metrics) Drifted(f reconcile.Found) {
	m.drift.found.WithLabelValues(f.Cause()).Inc()
	m.drift.magnitude.Add(math.Abs(float64(f.Difference())))
	if f.Repaired {
		m.drift.repaired.Inc()
	}
}

// Reconciled records the end of a reconciliation. Only a successful scan of all counters updates the gauges.
func (m *Metrics) Reconciled(c reconcile.Config, sum reconcile.Summary, err error) {
	m.drift.checked.Add(float64(sum.Checked))
	if err != nil || len(c.Keys) > 0 {
		return
	}
	m.drift.ended.SetToCurrentTime()
	m.drift.left.Set(float64(sum.Drifted - sum.Repaired))
	m.drift.ratio.Set(float64(sum.Drifted) / float64(max(sum.Checked, 1)))
	switch {
	case sum.Drifted == 0:
		m.drift.age.Set(0)
	case c.RightAt.IsZero():
		m.drift.age.Set(math.Inf(1))
	default:
		m.drift.age.Set(time.Since(c.RightAt).Seconds())
	}
}
