package listing

import (
	"encoding/base64"
	"encoding/binary"
	"time"

	"likectl/pkg/likes"
)

// This file encodes pagination cursors. A cursor records which list it belongs to, such as the likers of one item.
// Using it with another item, user or counter is an error. Cursors are not signed, because a forged cursor can only
// select a position in a list that the caller is allowed to read anyway.

// Cursor kinds. Never reuse a number for another format.
const (
	likers  = 1
	likedBy = 2
	latest  = 3
)

// Sizes in bytes, before base64 encoding. A cursor consists of its kind, the listing that
// it belongs to (a counter with an item or a user), and the position in that listing.
const (
	likersLen  = 1 + 2 + 2 + 8 + 8
	likedByLen = 1 + 2 + 8 + 2 + 8
	edgeLen    = 2 + 2 + 8 + 8
	latestLen  = 1 + edgeLen + edgeLen + 8
)

// LikersCursor returns a cursor that continues the list of an item's likers after the given user.
func LikersCursor(c likes.Counter, item likes.Item, after likes.UserID) likes.Cursor {
	b := listingOfItem(c, item)
	return encode(binary.BigEndian.AppendUint64(b, uint64(after)))
}

// ParseLikersCursor decodes a cursor from [LikersCursor] and returns the last user of the previous page. It returns
// 0 for an empty cursor, and ErrInvalid if the cursor is malformed or belongs to another listing.
func ParseLikersCursor(cur likes.Cursor, c likes.Counter, item likes.Item) (likes.UserID, error) {
	if cur == "" {
		return 0, nil
	}
	rest, err := decode(cur, listingOfItem(c, item), likersLen)
	if err != nil {
		return 0, err
	}
	after := likes.UserID(binary.BigEndian.Uint64(rest))
	if after <= 0 {
		return 0, errCursor()
	}
	return after, nil
}

// LikedByCursor returns a cursor that continues the list of a user's liked items after the given item.
func LikedByCursor(c likes.Counter, user likes.UserID, after likes.Item) likes.Cursor {
	b := listingOfUser(c, user)
	b = binary.BigEndian.AppendUint16(b, uint16(after.Type))
	return encode(binary.BigEndian.AppendUint64(b, uint64(after.ID)))
}

// ParseLikedByCursor decodes a cursor from [LikedByCursor] and returns the last item of the previous page. It returns the
// zero Item for an empty cursor, and ErrInvalid if the cursor is malformed or belongs to another listing.
func ParseLikedByCursor(cur likes.Cursor, c likes.Counter, user likes.UserID) (likes.Item, error) {
	if cur == "" {
		return likes.Item{}, nil
	}
	rest, err := decode(cur, listingOfUser(c, user), likedByLen)
	if err != nil {
		return likes.Item{}, err
	}
	after := likes.Item{Type: likes.ItemType(binary.BigEndian.Uint16(rest)), ID: likes.ItemID(binary.BigEndian.Uint64(rest[2:]))}
	if after.Validate() != nil {
		return likes.Item{}, errCursor()
	}
	return after, nil
}

// LatestCursor returns a cursor that continues a time-ordered list after the given member. The listing argument identifies
// the list. It has a zero User for the likers of an item, and a zero Item for the likes of a user.
func LatestCursor(listing likes.Edge, after likes.Member) likes.Cursor {
	b := appendEdge(appendEdge([]byte{latest}, listing), after.Edge)
	return encode(binary.BigEndian.AppendUint64(b, uint64(after.LikedAt.UnixMicro())))
}

// ParseLatestCursor decodes a cursor from [LatestCursor] and returns the last member of the previous
// page. It returns ErrInvalid if the cursor is malformed or belongs to another listing.
func ParseLatestCursor(cur likes.Cursor, listing likes.Edge) (likes.Member, error) {
	b, err := decode(cur, appendEdge([]byte{latest}, listing), latestLen)
	if err != nil {
		return likes.Member{}, err
	}
	be := binary.BigEndian
	item := likes.Item{Type: likes.ItemType(be.Uint16(b[2:])), ID: likes.ItemID(be.Uint64(b[4:]))}
	m := likes.Member{
		Edge:    likes.Edge{Counter: likes.Counter(be.Uint16(b)), Item: item, User: likes.UserID(be.Uint64(b[12:]))},
		LikedAt: time.UnixMicro(int64(be.Uint64(b[edgeLen:]))).UTC(),
	}
	if (likes.Mutation{Op: likes.Set, Edge: m.Edge, LikedAt: m.LikedAt}).Validate() != nil {
		return likes.Member{}, errCursor()
	}
	return m, nil
}

func appendEdge(b []byte, e likes.Edge) []byte {
	return binary.BigEndian.AppendUint64(append(b, listingOfItem(e.Counter, e.Item)[1:]...), uint64(e.User))
}

func listingOfItem(c likes.Counter, item likes.Item) []byte {
	b := make([]byte, 0, likersLen)
	b = append(b, likers)
	b = binary.BigEndian.AppendUint16(b, uint16(c))
	b = binary.BigEndian.AppendUint16(b, uint16(item.Type))
	return binary.BigEndian.AppendUint64(b, uint64(item.ID))
}

func listingOfUser(c likes.Counter, user likes.UserID) []byte {
	b := make([]byte, 0, likedByLen)
	b = append(b, likedBy)
	b = binary.BigEndian.AppendUint16(b, uint16(c))
	return binary.BigEndian.AppendUint64(b, uint64(user))
}

func encode(b []byte) likes.Cursor {
	return likes.Cursor(base64.RawURLEncoding.EncodeToString(b))
}

// decode checks that a cursor has the given length and belongs to the listing. It
// returns the bytes that encode the position.
func decode(cur likes.Cursor, listing []byte, length int) ([]byte, error) {
	if len(cur) != base64.RawURLEncoding.EncodedLen(length) {
		return nil, errCursor()
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(string(cur))
	// The decoder skips line breaks, so the length must be checked again.
	if err != nil || len(b) != length || string(b[:len(listing)]) != string(listing) {
		return nil, errCursor()
	}
	return b[len(listing):], nil
}

func errCursor() error {
	return likes.Errorf(likes.ErrInvalid, "cursor does not belong to this listing; start again without one")
}
