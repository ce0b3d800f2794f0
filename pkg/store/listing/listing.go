// Package listing paginates edges by key and by time. Each cursor is valid only for its own listing.
package listing

import (
	"context"

	"likectl/pkg/likes"
)

// Database lists edges in both orders.
type Database interface {
	Store
	ByTime
}

// Store lists the edges after a key. [store.Edges] documents the methods.
type Store interface {
	Likers(ctx context.Context, c likes.Counter, item likes.Item, after likes.UserID, limit int) ([]likes.Member, error)
	LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) ([]likes.Member, error)
}

// exactKey is the context key for [Exact]. The versions are passed in the context because the listing methods of
// [likes.Service] have no parameter for them.
type exactKey struct{}

// Exact returns a context that requests up-to-date listings. At tiers without a log, such a listing includes every
// acknowledged write. At tiers with a log, it includes at least the writes that the given versions identify. The
// listing fails with ErrNotYet if it cannot include them yet.
func Exact(ctx context.Context, seen ...likes.Version) context.Context {
	return context.WithValue(ctx, exactKey{}, seen)
}

// IsExact reports whether ctx was derived from a call to [Exact].
func IsExact(ctx context.Context) bool { return ctx.Value(exactKey{}) != nil }

// Seen returns the versions passed to [Exact].
func Seen(ctx context.Context) []likes.Version {
	seen, _ := ctx.Value(exactKey{}).([]likes.Version)
	return seen
}

// lateKey is the context key for [Noting].
type lateKey struct{}

// Noting returns a context through which a listing can report a stale result, since a page has no field for that.
// The listing sets *late to true if its page is staler than the tier's contract allows.
func Noting(ctx context.Context, late *bool) context.Context {
	return context.WithValue(ctx, lateKey{}, late)
}

// Late marks the current page as stale; see [Noting].
func Late(ctx context.Context) {
	if late, ok := ctx.Value(lateKey{}).(*bool); ok {
		*late = true
	}
}

// Likers returns a page of the users who like an item, as described in [likes.Service].
func Likers(ctx context.Context, s Store, c likes.Counter, item likes.Item, cur likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error) {
	if err := likes.CheckPage(c, limit); err != nil {
		return nil, "", err
	}
	if err := item.Validate(); err != nil {
		return nil, "", err
	}
	after, err := ParseLikersCursor(cur, c, item)
	if err != nil {
		return nil, "", err
	}
	page, err := s.Likers(ctx, c, item, after, limit+1) // an extra row shows whether there is another page
	if err != nil || len(page) <= limit {
		return page, "", err
	}
	return page[:limit], LikersCursor(c, item, page[limit-1].Edge.User), nil
}

// LikedBy returns a page of the items that a user likes, as described in [likes.Service].
func LikedBy(ctx context.Context, s Store, c likes.Counter, user likes.UserID, cur likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error) {
	if err := likes.CheckPage(c, limit); err != nil {
		return nil, "", err
	}
	if err := likes.CheckUser(user); err != nil {
		return nil, "", err
	}
	after, err := ParseLikedByCursor(cur, c, user)
	if err != nil {
		return nil, "", err
	}
	page, err := s.LikedBy(ctx, c, user, after, limit+1) // an extra row shows whether there is another page
	if err != nil || len(page) <= limit {
		return page, "", err
	}
	return page[:limit], LikedByCursor(c, user, page[limit-1].Edge.Item), nil
}
