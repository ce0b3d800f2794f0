package usersets

import (
	"cmp"
	"slices"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Set is all edges of a user in one counter. It never changes.
type Set struct {
	// Epoch is the one that its reader knew before the read.
	Epoch likes.Epoch
	edges []edge // by id, then type
}

type edge struct {
	id      likes.ItemID
	clock   likes.Clock
	likedAt int64 // microseconds since 1970
	of      likes.ItemType
	liked   bool
}

func newSet(all []store.SlotEdge, epoch likes.Epoch) *Set {
	s := &Set{Epoch: epoch, edges: make([]edge, len(all))}
	for i, e := range all {
		s.edges[i] = edge{e.Item.ID, e.Clock, e.LikedAt.UnixMicro(), e.Item.Type, e.Liked}
	}
	slices.SortFunc(s.edges, func(a, b edge) int { return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(a.of, b.of)) })
	return s
}

// Register returns the user's register of an item, the zero one if there is none.
func (s *Set) Register(item likes.Item) likes.Register {
	from, to := 0, len(s.edges)
	for from < to { // without a call per comparison, as in slices.BinarySearchFunc
		if mid := (from + to) / 2; s.edges[mid].id < item.ID {
			from = mid + 1
		} else {
			to = mid
		}
	}
	for _, e := range s.edges[from:] {
		if e.id != item.ID {
			break
		}
		if e.of == item.Type {
			return likes.Register{Liked: e.liked, Clock: e.clock, LikedAt: time.UnixMicro(e.likedAt).UTC()}
		}
	}
	return likes.Register{}
}
