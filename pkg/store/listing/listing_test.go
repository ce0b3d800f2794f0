package listing_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/listing"
)

// edges is a store in which every listing has that many.
type edges int

func (n edges) Likers(ctx context.Context, c likes.Counter, _ likes.Item, _ likes.UserID, limit int) ([]likes.Member, error) {
	return n.LikedBy(ctx, c, 1, likes.Item{}, limit)
}

func (n edges) LikedBy(_ context.Context, _ likes.Counter, _ likes.UserID, _ likes.Item, limit int) ([]likes.Member, error) {
	return make([]likes.Member, min(int(n), limit)), nil
}

func TestOnlyAPageWithASuccessorHasACursor(t *testing.T) {
	const limit = 3
	for n := edges(limit - 1); n <= limit+1; n++ {
		likers, next, err := listing.Likers(t.Context(), n, likes.Likes, likes.Item{Type: 1, ID: 1}, "", limit)
		require.NoError(t, err)
		require.Len(t, likers, min(int(n), limit))
		require.Equal(t, n > limit, next != "")
		liked, next, err := listing.LikedBy(t.Context(), n, likes.Likes, 1, "", limit)
		require.NoError(t, err)
		require.Len(t, liked, min(int(n), limit))
		require.Equal(t, n > limit, next != "")
	}
}
