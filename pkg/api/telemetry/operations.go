package telemetry

import (
	"github.com/prometheus/client_golang/prometheus"

	"likectl/pkg/likes"
)

// The outcomes of an operation.
const (
	changed = iota
	unchanged
	refused
	accepted // acknowledged before its effect was known
	outcomes
)

// operations holds the number of mutations by kind and outcome. The array avoids a label lookup per operation.
type operations struct {
	byKind [likes.Saves + 1][likes.Add + 1][outcomes]prometheus.Counter
}

func newOperations(r prometheus.Registerer) *operations {
	vec := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "likectl_operations_total",
		Help: "Operations, by outcome: changed, unchanged, refused, or accepted with an unknown effect.",
	}, []string{"operation", "outcome"})
	r.MustRegister(vec)
	o := &operations{}
	for _, op := range []struct {
		name    string
		counter likes.Counter
		op      likes.Op
	}{
		{"like", likes.Likes, likes.Set},
		{"unlike", likes.Likes, likes.Clear},
		{"save", likes.Saves, likes.Set},
		{"unsave", likes.Saves, likes.Clear},
		{"view", likes.Views, likes.Add},
		{"share", likes.Shares, likes.Add},
	} {
		for outcome, name := range []string{"changed", "unchanged", "refused", "accepted"} {
			o.byKind[op.counter][op.op][outcome] = vec.WithLabelValues(op.name, name)
		}
	}
	return o
}

// Answered records valid mutations and their results.
func (m *Metrics) Answered(ms []likes.Mutation, results []likes.Result) {
	var n [likes.Saves + 1][likes.Add + 1][outcomes]int
	for i := range ms {
		outcome := changed
		switch {
		case results[i].Err != nil:
			outcome = refused
		case results[i].Outcome == likes.Accepted:
			outcome = accepted
		case results[i].Outcome != likes.Changed:
			outcome = unchanged
		}
		counter := ms[i].Edge.Counter
		if counter.IsConfigured() { // report custom counters as likes or views
			if counter = likes.Likes; ms[i].Op == likes.Add {
				counter = likes.Views
			}
		}
		n[counter][ms[i].Op][outcome]++
	}
	for counter := range n {
		for op := range n[counter] {
			for outcome, n := range n[counter][op] {
				if n > 0 {
					m.operations.byKind[counter][op][outcome].Add(float64(n))
				}
			}
		}
	}
}
