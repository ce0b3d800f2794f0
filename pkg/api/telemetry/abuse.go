package telemetry

import "github.com/prometheus/client_golang/prometheus"

// abuseMetrics holds the metrics of the abuse rules.
type abuseMetrics struct {
	refused, scored, reads *prometheus.CounterVec
}

// Abuse registers the abuse metrics. The series for the given reasons and results start at 0, so that the first
// event shows as an increase. Call it once, before recording any abuse metric.
func (m *Metrics) Abuse(reasons, results []string) {
	m.abuse = abuseMetrics{
		refused: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "likectl_abuse_refused_total", Help: "Likes and saves refused as fake, by reason: the reputation list, a velocity limit or the scorer.",
		}, []string{"reason"}),
		scored: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "likectl_abuse_scorer_requests_total", Help: "Calls to the abuse scorer, by result.",
		}, []string{"result"}),
		reads: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "likectl_abuse_file_reads_total", Help: "Reloads of the reputation list and the scorer's token, by result.",
		}, []string{"file", "result"}),
	}
	m.registry.MustRegister(m.abuse.refused, m.abuse.scored, m.abuse.reads)
	for _, reason := range reasons {
		m.abuse.refused.WithLabelValues(reason)
	}
	for _, result := range results {
		m.abuse.scored.WithLabelValues(result)
	}
}

// AbuseRefused records a like or save that is refused as fake.
func (m *Metrics) AbuseRefused(reason string) { m.abuse.refused.WithLabelValues(reason).Inc() }

// Scored records the result of a scorer request.
func (m *Metrics) Scored(result string) { m.abuse.scored.WithLabelValues(result).Inc() }

// AbuseRead records a reload of the "list" or "token" file.
func (m *Metrics) AbuseRead(file string, err error) {
	result := "ok"
	if err != nil {
		result = "failed"
	}
	m.abuse.reads.WithLabelValues(file, result).Inc()
}
