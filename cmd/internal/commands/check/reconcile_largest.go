package check

import (
	"slices"

	"likectl/pkg/jobs/reconcile"
)

// largestShown is how many of the largest differences the summary shows.
const largestShown = 10

// largest holds the counters that differ most from their number of edges, largest difference first.
type largest []reconcile.Found

func size(f reconcile.Found) int64 { return max(f.Difference(), -f.Difference()) }

// add inserts f if it is among the largest differences. Equal differences stay in the order in which they were
// added.
func (l *largest) add(f reconcile.Found) {
	at := len(*l)
	for at > 0 && size((*l)[at-1]) < size(f) {
		at--
	}
	if at < largestShown {
		*l = slices.Insert(*l, at, f)
		*l = (*l)[:min(len(*l), largestShown)]
	}
}
