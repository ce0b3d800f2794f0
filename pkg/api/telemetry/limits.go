package telemetry

import "github.com/prometheus/client_golang/prometheus"

// sharedLimits holds the metrics of rate limits shared between instances.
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

// LimitDecided records a rate limit decision, made by the shared store or by the local fallback.
func (m *Metrics) LimitDecided(shared bool) {
	if shared {
		m.shared.byStore.Inc()
	} else {
		m.shared.alone.Inc()
	}
}

// LimitFailed records a failed call to the shared rate limit store.
func (m *Metrics) LimitFailed(error) { m.shared.failed.Inc() }
