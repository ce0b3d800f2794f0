package telemetry

import "github.com/prometheus/client_golang/prometheus"

// edgeStore holds the metrics of tiers that store edges in Cassandra.
type edgeStore struct {
	lookups, resharded *prometheus.CounterVec
}

func newEdgeStore(r prometheus.Registerer) edgeStore {
	e := edgeStore{
		lookups: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "likectl_edge_lookups_total", Help: "Edges looked up for a write, for has_liked or for counting, by what answered: the Bloom filter or Cassandra.",
		}, []string{"kind", "source"}),
		resharded: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "likectl_hot_reshards_total", Help: "Counters that this process promoted to shards, by cause (rate, trend), or folded.",
		}, []string{"cause"}),
	}
	r.MustRegister(e.lookups, e.resharded)
	for _, kind := range []string{"write", "has_liked", "count"} {
		e.lookups.WithLabelValues(kind, "filter")
		e.lookups.WithLabelValues(kind, "cassandra")
	}
	for _, cause := range []string{"rate", "trend", "folded"} {
		e.resharded.WithLabelValues(cause)
	}
	return e
}

// EdgesLooked records how many edge lookups the Bloom filter answered, and how many needed a read from Cassandra.
func (m *Metrics) EdgesLooked(kind string, filtered, read int) {
	m.edges.lookups.WithLabelValues(kind, "filter").Add(float64(filtered))
	m.edges.lookups.WithLabelValues(kind, "cassandra").Add(float64(read))
}

// Resharded records that a counter was split into shards or merged.
func (m *Metrics) Resharded(cause string) { m.edges.resharded.WithLabelValues(cause).Inc() }
