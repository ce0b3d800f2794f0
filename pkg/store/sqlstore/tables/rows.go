package tables

import (
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// ItemOf returns the item that r refers to. The table must have the columns item_type and item_id.
func (t *Table) ItemOf(r Row) likes.Item {
	i := t.Index("item_type")
	return likes.Item{Type: likes.ItemType(r.N[i]), ID: likes.ItemID(r.N[i+1])}
}

// IsLocked says whether a row of [Items] is locked.
func IsLocked(item Row) bool { return item.N[Items.Index("locked")] != 0 }

// EdgeOf converts a row of [Edges].
func EdgeOf(r Row) store.SlotEdge {
	return store.SlotEdge{
		Edge:     likes.Edge{Counter: likes.Counter(r.N[0]), Item: Edges.ItemOf(r), User: likes.UserID(r.N[3])},
		Register: likes.Register{Liked: r.N[4] != 0, Clock: likes.Clock(r.N[5]), LikedAt: time.UnixMicro(r.N[6]).UTC()},
	}
}

// EdgeRow is the inverse of [EdgeOf].
func EdgeRow(e store.SlotEdge) Row {
	r := Row{N: [9]int64{int64(e.Counter), int64(e.Item.Type), int64(e.Item.ID), int64(e.User), 0, int64(e.Clock), e.LikedAt.UnixMicro()}}
	if e.Liked {
		r.N[4] = 1
	}
	return r
}

// WithoutStaleTime clears liked_at if the edge is an unlike. Nothing reads that value, and it differs between tiers.
func WithoutStaleTime(edge Row) Row {
	edge.N[6] *= edge.N[4]
	return edge
}

// CountOf converts a row of [Counters].
func CountOf(r Row) store.Counted {
	return store.Counted{Key: store.Key{Counter: likes.Counter(r.N[0]), Item: Counters.ItemOf(r)}, N: r.N[3]}
}

// CountRow is the inverse of [CountOf].
func CountRow(c store.Counted) Row {
	return Row{N: [9]int64{int64(c.Counter), int64(c.Item.Type), int64(c.Item.ID), c.N, 1}}
}

// Positions in a row of [Erasures].
const finishedAt, erasedUser, mergedInto, merged, firstTotal = 2, 3, 4, 5, 6

// IsMerge says whether an erasure gives the user's likes to another user.
func IsMerge(erasure Row) bool { return erasure.N[merged] != 0 }

// IsFinished says whether an erasure has removed everything.
func IsFinished(erasure Row) bool { return erasure.N[finishedAt] != 0 }

func itemMerge(r Row) (isMerge, finished bool) { return true, r.N[4] != 0 }

func userMerge(erasure Row) (isMerge, finished bool) { return IsMerge(erasure), IsFinished(erasure) }

// JoinErasures combines two databases' records of one erasure. The result is finished only if both records are.
func JoinErasures(a, b Row) Row {
	if !IsFinished(b) {
		a.N[finishedAt], a.N[erasedUser], a.N[mergedInto] = 0, b.N[erasedUser], b.N[mergedInto]
	}
	for i := firstTotal; i < len(a.N); i++ {
		a.N[i] += b.N[i]
	}
	return a
}

// WithoutTotals returns an erasure's row with its counts of removed rows set to zero.
func WithoutTotals(erasure Row) Row {
	clear(erasure.N[firstTotal:])
	return erasure
}

// Replica adapts a row for another database or region. In a row of [Erasures], it resets the numbers of removed rows,
// since each database counts only its own removals.
func (t *Table) Replica(r Row) Row {
	if t == Erasures {
		return WithoutTotals(r)
	}
	return r
}
