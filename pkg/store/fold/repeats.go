package fold

import (
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// This file restores the time of a repeated like that was accepted without reading its edge, as during an outage.
// Such a like carries the time of the request, but repeating a like must not make it new.

// RepeatTimes returns the stored time of each suspect edge that is liked already and stays liked throughout ops, which have
// not been applied yet. It reorders suspects.
func RepeatTimes(ops []likes.Mutation, suspects []likes.Edge, read func([]likes.Edge, []store.EdgeAt) error) (map[likes.Edge]time.Time, error) {
	liked, unliked, times := map[likes.Edge]likes.Clock{}, map[likes.Edge]likes.Clock{}, map[likes.Edge]time.Time{}
	for _, m := range ops {
		if m.Op == likes.Set {
			liked[m.Edge] = max(liked[m.Edge], m.Fixed)
		} else {
			unliked[m.Edge] = max(unliked[m.Edge], m.Fixed)
		}
	}
	slices.SortFunc(suspects, likes.Edge.Compare)
	for edges := range slices.Chunk(slices.Compact(suspects), likes.MaxRead) {
		stored := make([]store.EdgeAt, len(edges))
		if err := read(edges, stored); err != nil {
			return nil, err
		}
		for i, e := range edges {
			if s := stored[i]; s.Liked && !s.Erased && !s.LikedAt.IsZero() && unliked[e] < s.Clock && s.Clock < liked[e] {
				times[e] = s.LikedAt
			}
		}
	}
	return times, nil
}
