// Package listing pages through edges that a store keeps in key order, by cursors
// that only the listing they were made for takes.
package listing

import (
	"context"

	"likectl/pkg/cursor"
	"likectl/pkg/likes"
)

// Store lists edges behind a key; the methods are those of [store.Edges].
type Store interface {
	Likers(ctx context.Context, c likes.Counter, item likes.Item, after likes.UserID, limit int) ([]likes.Member, error)
	LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) ([]likes.Member, error)
}

// exactKey marks contexts. A page takes no version tokens ([likes.Service]), and who
// carries one is not to see a list from before it.
type exactKey struct{}

// Exact returns a context in which pages show all that was answered before they were
// asked for, also where a tier may list from something that is behind: what the caller has
// seen, and where operations are answered before they are in a database, that alone. A page
// that cannot show it yet is ErrNotYet.
func Exact(ctx context.Context, seen ...likes.Version) context.Context {
	return context.WithValue(ctx, exactKey{}, seen)
}

// IsExact says whether the context is from [Exact].
func IsExact(ctx context.Context) bool { return ctx.Value(exactKey{}) != nil }

// Seen returns what [Exact] was told.
func Seen(ctx context.Context) []likes.Version {
	seen, _ := ctx.Value(exactKey{}).([]likes.Version)
	return seen
}

// lateKey is where [Late] notes.
type lateKey struct{}

// Noting returns a context in which a page that is further behind than the tier's contract
// says sets late: a page is no value that could say so itself.
func Noting(ctx context.Context, late *bool) context.Context {
	return context.WithValue(ctx, lateKey{}, late)
}

// Late notes, for whoever asks for a page, that it is further behind than the contract says.
func Late(ctx context.Context) {
	if late, ok := ctx.Value(lateKey{}).(*bool); ok {
		*late = true
	}
}

// Likers returns a page as [likes.Service] does.
func Likers(ctx context.Context, s Store, c likes.Counter, item likes.Item, cur likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error) {
	if err := likes.CheckPage(c, limit); err != nil {
		return nil, "", err
	}
	if err := item.Validate(); err != nil {
		return nil, "", err
	}
	after, err := cursor.ParseLikers(cur, c, item)
	if err != nil {
		return nil, "", err
	}
	page, err := s.Likers(ctx, c, item, after, limit+1) // one more tells whether there is another page
	if err != nil || len(page) <= limit {
		return page, "", err
	}
	return page[:limit], cursor.Likers(c, item, page[limit-1].Edge.User), nil
}

// LikedBy returns a page as [likes.Service] does.
func LikedBy(ctx context.Context, s Store, c likes.Counter, user likes.UserID, cur likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error) {
	if err := likes.CheckPage(c, limit); err != nil {
		return nil, "", err
	}
	if err := likes.CheckUser(user); err != nil {
		return nil, "", err
	}
	after, err := cursor.ParseLikedBy(cur, c, user)
	if err != nil {
		return nil, "", err
	}
	page, err := s.LikedBy(ctx, c, user, after, limit+1) // one more tells whether there is another page
	if err != nil || len(page) <= limit {
		return page, "", err
	}
	return page[:limit], cursor.LikedBy(c, user, page[limit-1].Edge.Item), nil
}
