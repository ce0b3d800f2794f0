package tier4

import (
	"context"
	"slices"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/listing"
)

// Likers behaves like [store.Edges.Likers].
func (l *Ledger) Likers(ctx context.Context, c likes.Counter, item likes.Item, after likes.UserID, limit int) ([]likes.Member, error) {
	return firstLiked(likes.Edge{User: after}, limit, func(last likes.Edge, rows int) ([]store.SlotEdge, bool, error) {
		return l.byItem(ctx, store.Key{Counter: c, Item: item}, last.User, rows)
	})
}

// LikedBy behaves like [store.Edges.LikedBy].
func (l *Ledger) LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) ([]likes.Member, error) {
	return firstLiked(likes.Edge{Item: after}, limit, func(last likes.Edge, rows int) ([]store.SlotEdge, bool, error) {
		rs, err := l.byUser(ctx, c, user, last.Item, rows)
		return rs, len(rs) == rows, err
	})
}

// firstLiked returns up to limit liked edges that follow an edge. Its reads grow with the number of unlikes skipped.
func firstLiked(last likes.Edge, limit int, read func(last likes.Edge, rows int) (rs []store.SlotEdge, more bool, err error)) ([]likes.Member, error) {
	var page []likes.Member
	for seen := 0; len(page) < limit; {
		skipped := seen - len(page)
		rs, more, err := read(last, max(limit, min(skipped, store.MaxWalk)))
		if err != nil {
			return nil, err
		}
		page = appendLiked(page, rs)
		if !more {
			break
		}
		seen += len(rs)
		last = rs[len(rs)-1].Edge
	}
	return page[:min(len(page), limit)], nil
}

// LatestLikers implements [listing.ByTime].
func (l *Ledger) LatestLikers(ctx context.Context, c likes.Counter, items []likes.Item, after likes.Member, limit int) (pages [][]likes.Member, err error) {
	err = l.ask(ctx, func(ctx context.Context, r store.Registers) (err error) {
		pages, err = r.LatestLikers(ctx, c, items, after, limit)
		return err
	})
	return pages, err
}

// LatestLikes implements [listing.ByTime] by reading through the user's rows, which lie together.
func (l *Ledger) LatestLikes(ctx context.Context, c likes.Counter, user likes.UserID, of likes.ItemType, after likes.Member, limit int) ([]likes.Member, error) {
	_, highest := listing.TypeRange(of)
	var page []likes.Member
	for last := listing.BeforeType(of); ; {
		rs, err := l.byUser(ctx, c, user, last, store.MaxWalk)
		if err != nil {
			return nil, err
		}
		rs = slices.DeleteFunc(rs, func(r store.SlotEdge) bool { return r.Item.Type > highest })
		page = listing.KeepNewest(page, appendLiked(nil, rs), after, limit)
		if len(rs) < store.MaxWalk {
			return page, nil
		}
		last = rs[len(rs)-1].Item
	}
}
