package listing

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/likes"
)

// A like whose time is unknown is stored with a placeholder time in the first second of 2020. The order of [Newest] therefore
// has three runs: the later likes, the undated ones, and the earlier likes. Clients see the undated ones last.

func endOfUndated() likes.Member { return likes.Member{LikedAt: likes.Undated()} }

func startOfUndated() likes.Member {
	return likes.Member{LikedAt: likes.Undated().Truncate(time.Second).Add(time.Second)}
}

func isDated(m likes.Member) bool   { return m.Dated() }
func isUndated(m likes.Member) bool { return !m.Dated() }

// NewestThenUndated is like [Newest], but sorts undated members last.
func NewestThenUndated(a, b likes.Member) int {
	switch {
	case a.Dated() == b.Dated():
		return Newest(a, b)
	case a.Dated():
		return -1
	default:
		return 1
	}
}

// undatedLast returns a page of each list, newest first and followed by the likes whose time is unknown. The read function
// returns up to limit likes of each list in the order of [Newest]. It is called at most twice.
func undatedLast[List any](lists []List, after likes.Member, limit int, read func([]List, likes.Member) ([][]likes.Member, error)) ([][]likes.Member, error) {
	pages, err := read(lists, after)
	if err != nil {
		return nil, err
	}
	if !after.Dated() {
		for i := range pages {
			pages[i] = slices.DeleteFunc(pages[i], isDated)
		}
		return pages, nil
	}

	// A page that begins among the later likes and is full, partly of undated ones, may lack earlier likes. A page
	// that begins among the earlier likes and is short goes on with the undated ones.
	from := endOfUndated()
	lacksMore := func(page []likes.Member) bool { return len(page) == limit && slices.ContainsFunc(page, isUndated) }
	unwanted := isUndated
	if after.LikedAt.Before(from.LikedAt) {
		from = startOfUndated()
		lacksMore = func(page []likes.Member) bool { return len(page) < limit }
		unwanted = isDated
	}

	var incomplete []List
	var at []int
	for i := range pages {
		if lacksMore(pages[i]) {
			incomplete = append(incomplete, lists[i])
			at = append(at, i)
		}
	}
	if len(incomplete) > 0 {
		more, err := read(incomplete, from)
		if err != nil {
			return nil, err
		}
		for n, i := range at {
			pages[i] = append(pages[i], slices.DeleteFunc(more[n], unwanted)...)
		}
	}

	for i, page := range pages {
		slices.SortFunc(page, NewestThenUndated)
		page = slices.CompactFunc(page, func(a, b likes.Member) bool { return a.Edge == b.Edge }) // both reads may have an earlier like
		pages[i] = page[:min(len(page), limit)]
	}
	return pages, nil
}

// LatestLikers returns a page of each item's likers, newest first and with the undated ones last.
func LatestLikers(ctx context.Context, s ByTime, c likes.Counter, items []likes.Item, after likes.Member, limit int) ([][]likes.Member, error) {
	return undatedLast(items, after, limit, func(items []likes.Item, after likes.Member) ([][]likes.Member, error) {
		return s.LatestLikers(ctx, c, items, after, limit)
	})
}

// LatestLikes returns a page of a user's likes, newest first and with the undated ones last.
func LatestLikes(ctx context.Context, s ByTime, c likes.Counter, user likes.UserID, of likes.ItemType, after likes.Member, limit int) ([]likes.Member, error) {
	pages, err := undatedLast([]likes.UserID{user}, after, limit, func(_ []likes.UserID, after likes.Member) ([][]likes.Member, error) {
		page, err := s.LatestLikes(ctx, c, user, of, after, limit)
		return [][]likes.Member{page}, err
	})
	if err != nil {
		return nil, err
	}
	return pages[0], nil
}
