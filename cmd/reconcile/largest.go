package reconcile

import (
	"slices"

	"likectl/pkg/reconcile"
)

// largestShown is the number of differences repeated in the summary.
const largestShown = 10

// largest keeps the largest differences, which matter most in a long list.
type largest []reconcile.Found

func size(f reconcile.Found) int64 { return max(f.Difference(), -f.Difference()) }

// add keeps a difference if it is among the largest. Earlier ones win ties.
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
