package httpapi

import (
	"context"

	"likectl/pkg/likes"
	pages "likectl/pkg/store/listing"
)

// pager returns one page of a list, and the cursor of the next page.
type pager func(from likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error)

// byTime returns a pager that lists members from newest to oldest. The read function must return the members that
// follow a given member.
func byTime(of likes.Edge, read func(after likes.Member, limit int) ([]likes.Member, error)) pager {
	return func(from likes.Cursor, limit int) (page []likes.Member, next likes.Cursor, err error) {
		after := pages.Start()
		if from != "" {
			if after, err = pages.ParseLatestCursor(from, of); err != nil {
				return nil, "", err
			}
		}
		if page, err = read(after, limit+1); err != nil || len(page) <= limit {
			return page, "", err
		}
		return page[:limit], pages.LatestCursor(of, page[limit-1]), nil
	}
}

// latestLikers pages through an item's likers, newest first.
func (a *API) latestLikers(ctx context.Context, l *listing, item likes.Item) pager {
	return byTime(likes.Edge{Counter: l.counter, Item: item}, func(after likes.Member, limit int) ([]likes.Member, error) {
		found, err := pages.LatestLikers(ctx, a.cfg.ByTime, l.counter, []likes.Item{item}, after, limit)
		if err != nil {
			return nil, err
		}
		return found[0], nil
	})
}

// latestLikes pages through a user's likes, newest first.
func (a *API) latestLikes(ctx context.Context, l *listing, user likes.UserID) pager {
	return byTime(l.ofUser(user), func(after likes.Member, limit int) ([]likes.Member, error) {
		return pages.LatestLikes(ctx, a.cfg.ByTime, l.counter, user, l.itemType, after, limit)
	})
}
