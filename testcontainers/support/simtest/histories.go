package simtest

import (
	"cmp"
	"context"
	"math"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Histories makes a simulated database a reactioncache.HistoryReader, to which two edges are a long history.
type Histories struct{ store.SetSource }

// IndexedByItem implements reactioncache.HistoryReader.
func (Histories) IndexedByItem(context.Context) bool { return true }

// UsersEdges implements reactioncache.BulkReader.
func (h Histories) UsersEdges(ctx context.Context, users []likes.UserID, limit int, out [][]store.SlotEdge, _ []bool) (err error) {
	for i := 0; i < len(users) && err == nil; i++ {
		out[i], err = h.UserEdges(ctx, users[i], limit)
	}
	return err
}

// ShortHistories implements reactioncache.HistoryReader.
func (h Histories) ShortHistories(ctx context.Context, users []likes.UserID, _ int, out [][]store.SlotEdge, erased, long []bool) error {
	err := h.UsersEdges(ctx, users, 2, out, erased)
	for i := range users {
		if len(out[i]) > 1 {
			long[i] = true
			out[i] = nil
		}
	}
	return err
}

// UserItems implements reactioncache.HistoryReader.
func (h Histories) UserItems(ctx context.Context, user likes.UserID, after likes.Item, limit int) ([]likes.Item, error) {
	inIndex := func(a, b likes.Item) int { return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(b.ID, a.ID)) }
	edges, err := h.UserEdges(ctx, user, math.MaxInt)
	var items []likes.Item
	for _, e := range edges {
		if inIndex(e.Item, after) > 0 {
			items = append(items, e.Item)
		}
	}
	slices.SortFunc(items, inIndex)
	return items[:min(limit, len(items))], err
}

// States implements reactioncache.HistoryReader.
func (h Histories) States(ctx context.Context, edges []likes.Edge, out []likes.Register) error {
	db, _ := h.SetSource.(store.RegisterReader)
	err := store.ReadRegisters(ctx, db, edges, out)
	for i := range out {
		out[i].Clock = 0
	}
	return err
}

// Twin returns an item of type 2 that has the same fingerprint as the given one of type 1.
func Twin(item likes.Item) likes.Item { return likes.Item{Type: 2, ID: item.ID ^ 3<<48} }

// OldLikes returns a user's likes from before a run with the fault "long". The run never changes them. User 2 has none, and
// gets a long history during the run. One of user n's collides with item n.
func OldLikes(user likes.UserID) (edges []likes.Edge) {
	if user == 2 {
		return nil
	}
	for _, item := range oldItems(user) {
		edges = append(edges, likes.Edge{Counter: likes.Likes, Item: item, User: user})
	}
	return edges
}

func oldItems(user likes.UserID) []likes.Item {
	return []likes.Item{{Type: 1, ID: 101}, {Type: 1, ID: 102}, Twin(likes.Item{Type: 1, ID: likes.ItemID(user)})}
}

// JudgeOldLikes reads a page with a user's old likes, and two items that nobody likes. Even a stale answer must be right.
func (w *World) JudgeOldLikes(ctx context.Context, s Reader, user likes.UserID) {
	items := oldItems(user)
	items = append(items, Twin(items[0]), likes.Item{Type: 1, ID: 200})
	for i, m := range s.Has(ctx, likes.Likes, user, items, nil) {
		liked := i < len(OldLikes(user))
		if m.Err == nil && m.Liked != liked {
			w.Wrong("an old like is denied or invented")
		}
	}
}
