package listing_test

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/listing"
)

func TestLikersComesBack(t *testing.T) {
	item := likes.Item{Type: 2, ID: math.MaxInt64}
	after, err := listing.ParseLikersCursor(listing.LikersCursor(likes.Saves, item, 9007199254740993), likes.Saves, item)
	require.NoError(t, err)
	require.Equal(t, likes.UserID(9007199254740993), after)
}

func TestLikedByComesBack(t *testing.T) {
	want := likes.Item{Type: math.MaxInt16, ID: math.MaxInt64}
	got, err := listing.ParseLikedByCursor(listing.LikedByCursor(likes.Likes, 7, want), likes.Likes, 7)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestEmptyCursorStartsAtTheBeginning(t *testing.T) {
	user, err := listing.ParseLikersCursor("", likes.Likes, likes.Item{Type: 1, ID: 1})
	require.NoError(t, err)
	require.Zero(t, user)
	item, err := listing.ParseLikedByCursor("", likes.Likes, 1)
	require.NoError(t, err)
	require.Zero(t, item)
}

func TestCursorOfAnotherListingIsInvalid(t *testing.T) {
	item := likes.Item{Type: 1, ID: 1}
	ofItem, ofUser := listing.LikersCursor(likes.Likes, item, 5), listing.LikedByCursor(likes.Likes, 1, item)
	bad := func(_ any, err error) {
		t.Helper()
		require.ErrorIs(t, err, likes.ErrInvalid)
	}
	bad(listing.ParseLikersCursor(ofItem, likes.Saves, item))
	bad(listing.ParseLikersCursor(ofItem, likes.Likes, likes.Item{Type: 1, ID: 2}))
	bad(listing.ParseLikersCursor(ofItem, likes.Likes, likes.Item{Type: 2, ID: 1}))
	bad(listing.ParseLikersCursor(ofUser, likes.Likes, item))
	bad(listing.ParseLikersCursor(ofItem+"A", likes.Likes, item))
	bad(listing.ParseLikersCursor(ofItem[:len(ofItem)-1]+"\n", likes.Likes, item))
	bad(listing.ParseLikersCursor(listing.LikersCursor(likes.Likes, item, 0), likes.Likes, item))
	bad(listing.ParseLikedByCursor(ofUser, likes.Likes, 2))
	bad(listing.ParseLikedByCursor(ofItem, likes.Likes, 1))
	bad(listing.ParseLikedByCursor(listing.LikedByCursor(likes.Likes, 1, likes.Item{Type: 1, ID: -1}), likes.Likes, 1))
}

func FuzzParse(f *testing.F) {
	item := likes.Item{Type: 1, ID: 1}
	f.Add(string(listing.LikersCursor(likes.Likes, item, 5)))
	f.Add(string(listing.LikedByCursor(likes.Likes, 1, item)))
	f.Add("____")
	f.Add("AgABAAAAAAAAAAE00000\r0000000") // panicked once: base64 skips line breaks
	f.Fuzz(func(t *testing.T, s string) {
		if user, err := listing.ParseLikersCursor(likes.Cursor(s), likes.Likes, item); err == nil && s != "" {
			require.Equal(t, s, string(listing.LikersCursor(likes.Likes, item, user)))
		}
		if after, err := listing.ParseLikedByCursor(likes.Cursor(s), likes.Likes, 1); err == nil && s != "" {
			require.Equal(t, s, string(listing.LikedByCursor(likes.Likes, 1, after)))
		}
	})
}
