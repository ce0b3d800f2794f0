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
		if a.cfg.ByTime != nil {
			// The index does not check the client's version tokens, and never marks a response as stale. Read one liker
			// from the service first, because the service does both.
			if _, _, err := a.cfg.Service.Likers(ctx, l.counter, item, "", 1); err != nil {
				return nil, err
			}
			return pages.UndatedLast(after, limit, func(after likes.Member, limit int) ([]likes.Member, error) {
				return a.cfg.ByTime.LatestLikers(ctx, l.counter, item, after, limit)
			})
		}
		scanned := 0
		return pages.ScanLatest(after, limit, func(from likes.Cursor) ([]likes.Member, likes.Cursor, error) {
			page, next, err := a.cfg.Service.Likers(ctx, l.counter, item, from, likes.MaxPage)
			if scanned += len(page); err == nil && scanned > pages.MaxScanned {
				err = likes.Errorf(likes.ErrInvalid, "order: latest needs the server's setting lists.latest_likers for an item with more than %d likers", pages.MaxScanned)
			}
			return page, next, err
		})
	})
}

// latestLikes returns a pager that lists a user's likes, newest first. It scans all of the user's likes for each page.
// The alternative, a second index, would have to be updated on every like.
func (a *API) latestLikes(ctx context.Context, l *listing, user likes.UserID) pager {
	return byTime(likes.Edge{Counter: l.counter, User: user}, func(after likes.Member, limit int) ([]likes.Member, error) {
		return pages.ScanLatest(after, limit, func(from likes.Cursor) ([]likes.Member, likes.Cursor, error) {
			return a.cfg.Service.LikedBy(ctx, l.counter, user, from, likes.MaxPage)
		})
	})
}
