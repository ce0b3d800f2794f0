package listing

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"likectl/pkg/likes"
)

// ByTime lists likes in the order of [Newest]. Stores and tiers implement it. Each method returns up to limit likes that come after the given one.
type ByTime interface {
	// LatestLikers returns a list for each of up to [likes.MaxRead] items. It takes one statement for each database.
	LatestLikers(ctx context.Context, c likes.Counter, items []likes.Item, after likes.Member, limit int) ([][]likes.Member, error)
	// LatestLikes lists a user's likes of one item type, or of all if that is 0. It reads the time of each of those likes,
	// because an index by user and time would cost every like another page from the disk.
	LatestLikes(ctx context.Context, c likes.Counter, user likes.UserID, of likes.ItemType, after likes.Member, limit int) ([]likes.Member, error)
}

// Start returns the position before all members in the order of [Newest].
func Start() likes.Member { return likes.Member{LikedAt: time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)} }

// Newest orders members by descending time, and then by descending edge.
func Newest(a, b likes.Member) int {
	return cmp.Or(b.LikedAt.Compare(a.LikedAt), b.Edge.Compare(a.Edge))
}

// TypeRange returns the lowest and the highest item type that a filter admits. The filter 0 admits all.
func TypeRange(of likes.ItemType) (lowest, highest likes.ItemType) {
	return of, cmp.Or(of, math.MaxInt16)
}

// BeforeType returns the position before all items of a type, in the order of [Store.LikedBy].
func BeforeType(of likes.ItemType) likes.Item {
	if of <= 1 {
		return likes.Item{}
	}
	return likes.Item{Type: of - 1, ID: 1}
}

// KeepNewest adds more likes to a page, and returns the first limit of those that come after the given like.
func KeepNewest(page, more []likes.Member, after likes.Member, limit int) []likes.Member {
	full := limit > 0 && len(page) == limit
	for _, m := range more {
		if Newest(after, m) < 0 && (!full || Newest(m, page[limit-1]) < 0) {
			page = append(page, m)
		}
	}
	slices.SortFunc(page, Newest)
	return page[:min(len(page), limit)]
}

// LatestOwned reads a database's part of a user's likes by time. It replaces the likes of items that the database does not
// own, which it has while their slots move.
func LatestOwned(after likes.Member, limit int, owns func(likes.Item) bool, read func(after likes.Member) ([]likes.Member, error)) ([]likes.Member, error) {
	var owned []likes.Member
	for {
		page, err := read(after)
		if err != nil {
			return nil, err
		}
		for _, m := range page {
			after = m
			if owns(m.Edge.Item) {
				owned = append(owned, m)
			}
		}
		if len(page) < limit || len(owned) >= limit {
			return owned, nil
		}
	}
}
