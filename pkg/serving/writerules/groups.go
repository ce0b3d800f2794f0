package writerules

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

// AppendExclusive appends m. If m is a Set, it then appends a Clear for each counter that excludes m's counter.
// Because the Set comes first, concurrent requests can leave a user with no vote in the group, but never with two.
//
// If m has a fixed timestamp, the Clears use it too, so the latest vote wins in any order of arrival. Two votes with
// the same timestamp would then clear each other. To break that tie, the Clear for a counter with a higher number
// gets a slightly earlier timestamp, so that this counter wins.
func (g Groups) AppendExclusive(all []likes.Mutation, m likes.Mutation) []likes.Mutation {
	all = append(all, m)
	if m.Op != likes.Set {
		return all
	}
	for _, rival := range g[m.Edge.Counter] {
		undo := likes.Mutation{Op: likes.Clear, Edge: m.Edge, Fixed: m.Fixed, After: m.After, Arrived: m.Arrived}
		if undo.Edge.Counter = rival; m.Fixed > 1 && rival > m.Edge.Counter {
			undo.Fixed--
		}
		all = append(all, undo)
	}
	return all
}
