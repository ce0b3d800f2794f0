package telemetry

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Regions holds the multi-region metrics of tier 5. Only aggregators set them.
type Regions struct{ mirror, catalog, diverged *prometheus.GaugeVec }

// Regions registers the metrics of tier 5. Call it once.
func (m *Metrics) Regions() *Regions {
	gauge := func(name, help string, labels ...string) *prometheus.GaugeVec {
		v := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, labels)
		m.registry.MustRegister(v)
		return v
	}
	return &Regions{
		mirror:   gauge("likectl_mirror_lag_seconds", "Age of the newest heartbeat that the mirror has brought from another region.", "from"),
		catalog:  gauge("likectl_catalog_lag_seconds", "Age of this region's copy of the home region's items, blocks, follows and erasures."),
		diverged: gauge("likectl_diverged_counters", "Counters of a sample of about 1000 that differ from another region's and do not change.", "peer"),
	}
}

// MirrorLag sets the lag with which another region's log is mirrored to this region.
func (r *Regions) MirrorLag(from string, lag time.Duration) {
	r.mirror.WithLabelValues(from).Set(lag.Seconds())
}

// CatalogLag sets the age of this region's copy of the items, blocks, follows and erasures.
func (r *Regions) CatalogLag(lag time.Duration) { r.catalog.WithLabelValues().Set(lag.Seconds()) }

// Diverged sets the number of sampled counters that differ from those of another region.
func (r *Regions) Diverged(peer string, counters int) {
	r.diverged.WithLabelValues(peer).Set(float64(counters))
}

// ForgetLeader removes the values set by CatalogLag and Diverged. Only one process in each region, the leader,
// measures them.
func (r *Regions) ForgetLeader() {
	r.catalog.Reset()
	r.diverged.Reset()
}

// ForgetMirror removes the mirror lag of every region. Call it when the set of regions changes.
func (r *Regions) ForgetMirror() { r.mirror.Reset() }
