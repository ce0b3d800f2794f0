package httpapi

import (
	"cmp"
	"slices"

	"likectl/pkg/changes/toplists"
	"likectl/pkg/likes"
	"likectl/pkg/store/sqlstore/profile"
)

// CountersOf returns the counters that the API exposes. It omits the tallies that hold the imported counts (starting
// totals) of other counters, so that no request can increase those tallies.
func CountersOf(cs profile.Counters) (all []Counter) {
	starts := map[string]likes.Counter{}
	names := make([]string, 0, len(cs))
	for name, c := range cs {
		if c.AddsTo != "" {
			name, starts[c.AddsTo] = c.AddsTo, c.Stored()
		}
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		c := cs[name] // c is the zero value for the built-in likes and saves
		counter := cmp.Or(cs.Set(name), c.Stored())
		all = append(all, Counter{Name: name, Counter: counter, Group: c.Group, Weight: c.Weight, StartingTotals: starts[name], Score: c.Score})
	}
	return all
}

// ScoresOf returns the scores of the counters, for the top lists.
func ScoresOf(cs []Counter) toplists.Scores {
	scores := toplists.Scores{}
	for _, name := range counters(cs).scored() {
		weights := counters(cs).weights(name)
		scores[weights.Counter()] = weights
	}
	return scores
}

// weights returns the weights of a score. It is empty for any other name.
func (cs counters) weights(score string) toplists.Weights {
	weights := toplists.Weights{}
	for _, c := range cs {
		if c.Weight != 0 && c.score() == score {
			weights[c.Counter] = int64(c.Weight)
		}
	}
	return weights
}
