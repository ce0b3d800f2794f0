package metricsclient

import (
	"math"
	"slices"

	dto "github.com/prometheus/client_model/go"
)

// labels holds the labels of one series.
type labels map[string]string

func labelsOf(m *dto.Metric) labels {
	l := make(labels, len(m.GetLabel()))
	for _, p := range m.GetLabel() {
		l[p.GetName()] = p.GetValue()
	}
	return l
}

// histogram is the sum of several Prometheus histogram series. Its buckets map each upper bound to the number of
// observations at or below it.
type histogram struct {
	count, sum float64
	buckets    map[float64]float64
}

// histogram adds up the chosen series of a family.
func (r *Reading) histogram(name string, choose func(labels) bool) histogram {
	h := histogram{buckets: make(map[float64]float64)}
	for _, m := range r.families[name].GetMetric() {
		if !choose(labelsOf(m)) {
			continue
		}
		h.count += float64(m.GetHistogram().GetSampleCount())
		h.sum += m.GetHistogram().GetSampleSum()
		for _, b := range m.GetHistogram().GetBucket() {
			h.buckets[b.GetUpperBound()] += float64(b.GetCumulativeCount())
		}
	}
	return h
}

// total adds up the chosen series of counters or gauges.
func (r *Reading) total(name string, choose func(labels) bool) (sum float64) {
	for _, m := range r.families[name].GetMetric() {
		if choose(labelsOf(m)) {
			sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
		}
	}
	return sum
}

// increase returns how much the selected counters have grown since an older reading. If they have shrunk, the
// server has restarted, and it returns their current value.
func (r *Reading) increase(old *Reading, name string, choose func(labels) bool) float64 {
	now, before := r.total(name, choose), old.total(name, choose)
	if now < before {
		return now
	}
	return now - before
}

// byLabel returns the gauges of a metric, keyed by the value of the given label.
func (r *Reading) byLabel(name, label string) map[string]float64 {
	values := make(map[string]float64)
	for _, m := range r.families[name].GetMetric() {
		values[labelsOf(m)[label]] = m.GetGauge().GetValue()
	}
	return values
}

// labelsAtZero returns the value of the given label for each series in which the gauge is 0. The result is sorted and
// never nil.
func (r *Reading) labelsAtZero(name, label string) []string {
	names := []string{}
	for _, m := range r.families[name].GetMetric() {
		if m.GetGauge().GetValue() == 0 {
			names = append(names, labelsOf(m)[label])
		}
	}
	slices.Sort(names)
	return names
}

// since returns the observations made after old. A lower count means that the
// server restarted, so all of h is new.
func (h histogram) since(old histogram) histogram {
	if h.count < old.count {
		return h
	}
	d := histogram{count: h.count - old.count, sum: h.sum - old.sum, buckets: make(map[float64]float64, len(h.buckets))}
	for bound, n := range h.buckets {
		d.buckets[bound] = n - old.buckets[bound]
	}
	return d
}

// quantile estimates a quantile like Prometheus' histogram_quantile. It returns NaN without observations.
func (h histogram) quantile(q float64) float64 {
	if h.count <= 0 {
		return math.NaN()
	}
	bounds := make([]float64, 0, len(h.buckets))
	for b := range h.buckets {
		if !math.IsInf(b, 1) {
			bounds = append(bounds, b)
		}
	}
	slices.Sort(bounds)
	rank := q * h.count
	lower, below := 0.0, 0.0
	for _, upper := range bounds {
		if n := h.buckets[upper]; n >= rank {
			if n == below {
				return upper
			}
			return lower + (upper-lower)*(rank-below)/(n-below)
		}
		lower, below = upper, h.buckets[upper]
	}
	return lower
}

// plus adds a histogram with the same buckets.
func (h histogram) plus(o histogram) histogram {
	h.count, h.sum = h.count+o.count, h.sum+o.sum
	for bound, n := range o.buckets {
		h.buckets[bound] += n
	}
	return h
}
