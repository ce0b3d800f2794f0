package listing_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/listing"
)

// oneList is a store in which a user has the given likes.
type oneList struct {
	listing.ByTime
	all []likes.Member
}

func (s oneList) LatestLikes(_ context.Context, _ likes.Counter, _ likes.UserID, _ likes.ItemType, after likes.Member, limit int) ([]likes.Member, error) {
	return listing.KeepNewest(nil, s.all, after, limit), nil
}

func TestUndatedLikesComeLastFromEveryPosition(t *testing.T) {
	const most = 4
	runs := []time.Time{time.Unix(1.7e9, 0), time.Unix(1.4e9, 0), likes.Undated()}
	for sizes := range most * most * most {
		all := []likes.Member{}
		for _, at := range runs {
			for range sizes % most {
				all = append(all, likes.Member{Edge: likes.Edge{Item: likes.Item{ID: likes.ItemID(100 - len(all))}}, LikedAt: at})
			}
			sizes /= most
		}

		for from, after := range slices.Concat([]likes.Member{listing.Start()}, all) {
			for limit := 1; limit <= len(all)+1; limit++ {
				page, err := listing.LatestLikes(t.Context(), oneList{all: all}, likes.Likes, 1, 0, after, limit)
				require.NoError(t, err)
				require.Equal(t, all[from:min(from+limit, len(all))], append([]likes.Member{}, page...), "%d of %v from %d", limit, all, from)
			}
		}
	}
}
