package httpapi

import (
	"context"
	"errors"
	"time"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/page"
	pages "likectl/pkg/store/listing"
)

// defaultPage is the default page size.
const defaultPage = 100

// maxCursor limits a cursor's length.
const maxCursor = 1024

// listing holds the parameters of a request for one page.
type listing struct {
	counter likes.Counter
	from    likes.Cursor
	limit   int
	latest  bool
	// itemType, if not 0, limits a user's likes to one type.
	itemType likes.ItemType
	// seen holds the versions that the client sent in Like-Min-Version.
	seen []likes.Version
}

// in adds the request's version tokens, if any, to the context.
func (l *listing) in(ctx context.Context) context.Context {
	if len(l.seen) > 0 {
		return pages.Exact(ctx, l.seen...)
	}
	return ctx
}

// ofUser names a list of the user's likes in its cursors.
func (l *listing) ofUser(user likes.UserID) likes.Edge {
	return likes.Edge{Counter: l.counter, Item: likes.Item{Type: l.itemType}, User: user}
}

// listing parses the parameters that all listings share.
func (c *call) listing(q *query) (l listing, err error) {
	if l.counter, err = q.counter(); err != nil {
		return l, err
	}
	if l.from, l.limit, err = q.page(); err != nil {
		return l, err
	}
	order, given := q.get("order")
	l.latest = order == "latest"
	if given && !l.latest && order != "id" {
		return l, likes.Errorf(likes.ErrInvalid, "order: %q is unknown, want id or latest", clip([]byte(order)))
	}
	l.seen, err = c.seen()
	return l, err
}

// page calls ask to read one page. It retries until the page reflects the client's version tokens, or the wait times out.
func (c *call) page(ctx context.Context, l *listing, ask func(context.Context) error) error {
	ctx = pages.Noting(l.in(ctx), &c.stale)
	err := ask(ctx)
	if len(l.seen) > 0 && errors.Is(err, likes.ErrNotYet) {
		page.Retry(ctx, c.api.cfg.Limits.MinVersionWait, func() bool {
			err = ask(ctx)
			return !errors.Is(err, likes.ErrNotYet)
		})
	}
	return err
}

// likers answers GET /v1/likers.
func (a *API) likers(ctx context.Context, c *call) error {
	q, err := c.query("item_id", "item_type", "type", "counter", "cursor", "limit", "order", "user_id")
	if err != nil {
		return err
	}
	item, err := q.item(&a.cfg.Types)
	if err != nil {
		return err
	}
	viewer, err := q.viewer(c)
	if err != nil {
		return err
	}
	l, err := c.listing(&q)
	if err != nil {
		return err
	}

	decision, err := c.resolveVisible(ctx, &viewer, &item)
	if err != nil {
		return err
	}
	open, err := a.withOpenLikers(ctx, l.counter, viewer, []likes.Item{item})
	if err != nil {
		return err
	}
	if len(open) == 0 || !decision.CountsShown { // the list would reveal a hidden count
		c.respond(&likersPage{Hidden: true})
		return nil
	}

	var page []likes.Member
	var next likes.Cursor
	err = c.page(ctx, &l, func(ctx context.Context) (err error) {
		page, next, err = a.shownLikers(ctx, &l, item, viewer)
		return err
	})
	if err != nil {
		return err
	}
	if page, err = c.loadTextIDs(ctx, ids.Users, page); err != nil {
		return err
	}

	body := likersPage{Likers: make([]liker, len(page)), NextCursor: next}
	for i, m := range page {
		body.Likers[i] = liker{UserID: c.userText(m.Edge.User), LikedAt: likedAt(m)}
	}
	c.respond(&body)
	return nil
}

// shownLikers returns the next page of likers. It omits users who block the viewer or whom the viewer blocks, and reads
// more likers to replace them. The returned cursor always refers to a visible user. A short page, or a cursor with an
// omitted user's id, would reveal that such a user likes the item.
func (a *API) shownLikers(ctx context.Context, l *listing, item likes.Item, viewer likes.UserID) (shown []likes.Member, next likes.Cursor, err error) {
	read := func(from likes.Cursor, limit int) ([]likes.Member, likes.Cursor, error) {
		return a.cfg.Service.Likers(ctx, l.counter, item, from, limit)
	}
	if l.latest {
		read = a.latestLikers(ctx, l, item)
	}

	for from, limit := l.from, l.limit; ; {
		page, more, err := read(from, limit)
		if err != nil {
			return nil, "", err
		}
		all := len(page)
		if page, err = a.unblocked(ctx, viewer, page); err != nil {
			return nil, "", err
		}
		if from == l.from && len(page) == all {
			return page, more, nil
		}

		shown = append(shown, page...)
		if len(shown) > l.limit {
			shown = shown[:l.limit]
			if l.latest {
				return shown, pages.LatestCursor(likes.Edge{Counter: l.counter, Item: item}, shown[l.limit-1]), nil
			}
			return shown, pages.LikersCursor(l.counter, item, shown[l.limit-1].Edge.User), nil
		}
		if more == "" {
			return shown, "", nil
		}
		from, limit = more, max(l.limit, defaultPage)
	}
}

type likersPage struct {
	Hidden     bool         `json:"hidden,omitzero"`
	Likers     []liker      `json:"likers"`
	NextCursor likes.Cursor `json:"next_cursor"`
}

type liker struct {
	UserID  string     `json:"user_id"`
	LikedAt *time.Time `json:"liked_at"`
}

// likedAt returns the time of a like, or nil if it was imported without one.
func likedAt(m likes.Member) *time.Time {
	if !m.Dated() {
		return nil
	}
	return new(m.LikedAt.UTC())
}
