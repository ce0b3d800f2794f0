package listing

import (
	"cmp"
	"context"
	"slices"
	"time"

	"likectl/pkg/likes"
)

// ByTime is a store with an index of each item's likers by time.
type ByTime interface {
	// LatestLikers returns up to limit likers that come after the given member in the order of [Newest].
	LatestLikers(ctx context.Context, c likes.Counter, item likes.Item, after likes.Member, limit int) ([]likes.Member, error)
}

// Start returns the position before all members in the order of [Newest].
func Start() likes.Member { return likes.Member{LikedAt: time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)} }

// Newest orders members by descending time, and then by descending edge.
func Newest(a, b likes.Member) int {
	return cmp.Or(b.LikedAt.Compare(a.LikedAt), b.Edge.Compare(a.Edge))
}

// MaxScanned is the maximum number of likers that order=latest scans if there is no index by time.
const MaxScanned = 10_000

// ScanLatest returns up to limit likes that follow the given like, newest first and with undated likes last. It
// needs no index by time, because it reads every page of the listing.
func ScanLatest(after likes.Member, limit int, page func(likes.Cursor) ([]likes.Member, likes.Cursor, error)) (best []likes.Member, err error) {
	for cur, more := likes.Cursor(""), true; more; more = cur != "" {
		var members []likes.Member
		if members, cur, err = page(cur); err != nil {
			return nil, err
		}
		for _, m := range members {
			if newestThenUndated(after, m) < 0 {
				best = append(best, m)
			}
		}
		slices.SortFunc(best, newestThenUndated)
		best = best[:min(len(best), limit)]
	}
	return best, nil
}
