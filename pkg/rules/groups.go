package rules

import (
	"maps"
	"slices"

	"likectl/pkg/likes"
)

// Groups maps each counter to its rivals, the other counters of its exclusive group, in ascending order.
type Groups map[likes.Counter][]likes.Counter

// NewGroups builds Groups from each counter's group name, which is "" for a counter without a group.
func NewGroups(names map[likes.Counter]string) Groups {
	groups := Groups{}
	for _, rival := range slices.Sorted(maps.Keys(names)) {
		for c, name := range names {
			if name != "" && name == names[rival] && c != rival {
				groups[c] = append(groups[c], rival)
			}
		}
	}
	return groups
}

// appendExclusive appends a mutation. If it is a Set, a Clear of each rival counter follows it. In that order,
// concurrent requests can leave a user with no counter of the group, but never with two.
//
// A replay clears at its own clock, so the latest vote wins in any order of arrival. On equal clocks the higher
// counter wins: clearing both would lose the vote.
func (g Groups) appendExclusive(all []likes.Mutation, m likes.Mutation) []likes.Mutation {
	all = append(all, m)
	if m.Op != likes.Set {
		return all
	}
	for _, rival := range g[m.Edge.Counter] {
		undo := likes.Mutation{Op: likes.Clear, Edge: m.Edge, Fixed: m.Fixed, After: m.After}
		if undo.Edge.Counter = rival; m.Fixed > 1 && rival > m.Edge.Counter {
			undo.Fixed--
		}
		all = append(all, undo)
	}
	return all
}
