package telemetry

import "github.com/prometheus/client_golang/prometheus"

// sharedLimits are the instruments of limits that all instances count together.
type sharedLimits struct {
	byStore, alone, failed prometheus.Counter
}

func newSharedLimits(r prometheus.Registerer) sharedLimits {
	decisions := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "likectl_limit_decisions_total", Help: "Rate-limit decisions, by source: shared (in Redis) or local (this instance alone).",
	}, []string{"source"})
	s := sharedLimits{
		byStore: decisions.WithLabelValues("shared"), alone: decisions.WithLabelValues("local"),
		failed: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "likectl_limit_failures_total", Help: "Rate-limit queries that timed out in Redis.",
		}),
	}
	r.MustRegister(decisions, s.failed)
	return s
}

// LimitDecided records a decision about a call where limits are shared: made for
// all instances, or by this one alone.
func (m *Metrics) LimitDecided(shared bool) {
	if shared {
		m.shared.byStore.Inc()
	} else {
		m.shared.alone.Inc()
	}
}

// LimitFailed records a question about a limit that was not answered.
func (m *Metrics) LimitFailed(error) { m.shared.failed.Inc() }
