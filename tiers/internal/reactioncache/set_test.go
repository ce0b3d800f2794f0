package reactioncache

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

func TestSet_Page(t *testing.T) {
	post, comment, at := likes.Item{Type: 1, ID: 5}, likes.Item{Type: 2, ID: 5}, time.Unix(1e9, 0).UTC()
	set := encode(1, "", []store.SlotEdge{
		{Edge: likes.Edge{Counter: likes.Saves, Item: post}, Register: likes.Register{Liked: true, Clock: 7, LikedAt: at}},
		{Edge: likes.Edge{Counter: likes.Likes, Item: comment}, Register: likes.Register{Clock: 8, LikedAt: at}},
	})
	page := []likes.Membership{7: {Liked: true}} // left over from an earlier page
	set.Page([]likes.Counter{likes.Likes, likes.Saves}, []likes.Item{{Type: 1, ID: 4}, post, comment, {Type: 1, ID: 6}}, page)
	require.Equal(t, []likes.Membership{
		{},
		{},
		{Clock: 8},
		{},
		{},
		{Liked: true, Clock: 7, LikedAt: at},
		{},
		{},
	}, page)
}
