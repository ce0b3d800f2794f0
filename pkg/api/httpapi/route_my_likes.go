package httpapi

import (
	"context"
	"slices"
	"time"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	pages "likectl/pkg/store/listing"
)

// maxRefills limits the further reads that replace the invisible items of a page. They cover at least 1,500 likes.
const maxRefills = 4

// likedBy answers GET /v1/me/likes.
func (a *API) likedBy(ctx context.Context, c *call) error {
	q, err := c.query("user_id", "item_type", "type", "counter", "cursor", "limit", "order")
	if err != nil {
		return err
	}
	named, err := q.id(ids.Users, "user_id", false)
	if err != nil {
		return err
	}
	user, err := c.actor(likes.UserID(named))
	if err != nil {
		return err
	}
	l, err := c.listing(&q)
	if err != nil {
		return err
	}
	if l.itemType, err = q.optionalItemType(&a.cfg.Types); err != nil {
		return err
	}

	if user, err = c.findUser(ctx, user); err != nil {
		return err
	}
	page, next, err := a.shownLikes(ctx, c, l, user)
	if err != nil {
		return err
	}

	body := likesPage{Likes: make([]likedItem, len(page)), NextCursor: next}
	for i, m := range page {
		body.Likes[i] = likedItem{ItemID: c.itemText(m.Edge.Item.ID), ItemType: a.cfg.Types.Name(m.Edge.Item.Type), LikedAt: likedAt(m)}
	}
	c.respond(&body)
	return nil
}

// shownLikes returns the next page of a user's likes. It reads more likes to replace those of invisible items.
func (a *API) shownLikes(ctx context.Context, c *call, l listing, user likes.UserID) ([]likes.Member, likes.Cursor, error) {
	shown, next, err := a.visibleLikes(ctx, c, l, user)
	if err != nil {
		return nil, "", err
	}
	for i := 0; i < maxRefills && len(shown) < l.limit && next != ""; i++ {
		refill := l
		refill.from = next
		refill.limit = max(l.limit, defaultPage<<i)
		more, after, err := a.visibleLikes(ctx, c, refill, user)
		if err != nil {
			break // the page is valid so far, and the next one reports the failure
		}
		shown = append(shown, more...)
		next = after
	}
	if len(shown) <= l.limit {
		return shown, next, nil
	}
	shown = shown[:l.limit]
	last := shown[l.limit-1]
	if l.latest {
		return shown, pages.LatestCursor(l.ofUser(user), last), nil
	}
	return shown, pages.LikedByCursor(l.counter, user, last.Edge.Item), nil
}

// visibleLikes reads one page of a user's likes, and drops the items that the user may not see.
func (a *API) visibleLikes(ctx context.Context, c *call, l listing, user likes.UserID) (page []likes.Member, next likes.Cursor, err error) {
	err = c.page(ctx, &l, func(ctx context.Context) (err error) {
		if l.latest {
			page, next, err = a.latestLikes(ctx, &l, user)(l.from, l.limit)
		} else {
			page, next, err = a.likesByID(ctx, &l, user)
		}
		return err
	})
	if err != nil {
		return nil, "", err
	}
	if page, err = c.loadTextIDs(ctx, ids.Items, page); err != nil {
		return nil, "", err
	}
	page, err = a.filterVisible(ctx, c, user, page)
	return page, next, err
}

// likesByID reads one page of a user's likes in the order of their ids, in which the likes of a type lie together.
func (a *API) likesByID(ctx context.Context, l *listing, user likes.UserID) ([]likes.Member, likes.Cursor, error) {
	after, err := pages.ParseLikedByCursor(l.from, l.counter, user)
	if err != nil {
		return nil, "", err
	}
	from := l.from
	if start := pages.BeforeType(l.itemType); after.Type < l.itemType && start != (likes.Item{}) {
		from = pages.LikedByCursor(l.counter, user, start)
	}

	page, next, err := a.cfg.Service.LikedBy(ctx, l.counter, user, from, l.limit)
	_, highest := pages.TypeRange(l.itemType)
	if end := slices.IndexFunc(page, func(m likes.Member) bool { return m.Edge.Item.Type > highest }); end >= 0 {
		return page[:end], "", err
	}
	return page, next, err
}

type likesPage struct {
	Likes      []likedItem  `json:"likes"`
	NextCursor likes.Cursor `json:"next_cursor"`
}

type likedItem struct {
	ItemID   string     `json:"item_id"`
	ItemType string     `json:"item_type"`
	LikedAt  *time.Time `json:"liked_at"`
}
