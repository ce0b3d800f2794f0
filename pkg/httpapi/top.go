package httpapi

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/top"
	"likectl/pkg/visibility"
)

const defaultTop, maxTop = 10, 100

// top answers GET /v1/top.
func (a *API) top(ctx context.Context, c *call) error {
	q, err := c.query("item_type", "type", "counter", "window", "order", "limit", "user_id")
	if err != nil {
		return err
	}
	which, limit, err := q.top(&a.cfg.Types)
	if err != nil {
		return err
	}
	viewer, err := q.viewer(c)
	if err != nil {
		return err
	}
	if a.cfg.Top == nil {
		return disabled("top.enabled")
	}
	if viewer == visibility.Anonymous {
		c.cache, c.vary = shared, varyCount
	}
	// Treat a service token without user_id as anonymous, so that it gets only public items. Otherwise the service
	// could accidentally show private items to its users.
	if viewer == visibility.Backend {
		viewer = visibility.Anonymous
	}
	if viewer, err = c.find(ctx, viewer, nil); err != nil {
		return err
	}
	list, err := a.cfg.Top(ctx, which)
	if errors.Is(err, top.ErrFilling) {
		return &problemError{kind: likes.ErrUnavailable, detail: err.Error()}
	}
	var shown []top.Item
	for rest, n := list.Items, limit; err == nil && len(rest) > 0 && len(shown) < limit; n = min(4*n, likes.MaxRead) {
		n = min(n, len(rest))
		shown, err = c.appendShown(ctx, shown, viewer, which, rest[:n])
		rest = rest[n:]
	}
	if err != nil {
		return err
	}
	if shown = shown[:min(limit, len(shown))]; !which.Trending {
		slices.SortFunc(shown, top.Item.Compare)
	}
	b := c.out
	b = append(b, `{"items":[`...)
	for _, item := range shown {
		b = c.appendItem(append(separate(b), `{"item_id":`...), item.ID)
		b = appendString(append(b, `,"item_type":`...), a.cfg.Types.Name(which.Type))
		b = append(strconv.AppendInt(append(b, `,"count":`...), item.Count, 10), '}')
	}
	if b = append(b, ']'); which.Window != top.AllTime {
		b = appendTime(append(b, `,"since":`...), list.Since)
	}
	b = append(b, '}')
	c.out = b
	return nil
}

func (q *query) top(types *likes.ItemTypes) (which top.Query, limit int, err error) {
	which.Counter, which.Window = likes.Likes, top.AllTime
	if which.Type, err = q.itemType(types); err != nil {
		return which, 0, err
	}
	if name, given := q.get("counter"); given {
		if which.Counter, err = q.configured.parse([]byte(name)); err != nil {
			return which, 0, likes.Errorf(likes.ErrInvalid, "counter: %w", err)
		}
	}
	if name, ok := q.get("window"); ok {
		if which.Window, ok = top.ParseWindow(name); !ok {
			return which, 0, likes.Errorf(likes.ErrInvalid, "window: want all, 1h, 24h or 7d")
		}
	}
	if order, given := q.get("order"); order == "trending" {
		which.Trending, which.Window = true, min(which.Window, top.Week)
	} else if given && order != "count" {
		return which, 0, likes.Errorf(likes.ErrInvalid, "order: want count or trending")
	}
	n := int64(defaultTop)
	if text, given := q.get("limit"); given {
		if n, err = likes.ParseID(text); err != nil || n > maxTop {
			return which, 0, likes.Errorf(likes.ErrInvalid, "limit: want 1 to %d", maxTop)
		}
	}
	return which, int(n), nil
}

// appendShown appends the items whose counts the viewer may see. It omits the other items, because their
// rank would reveal their count.
func (c *call) appendShown(ctx context.Context, shown []top.Item, viewer likes.UserID, which top.Query, ranked []top.Item) ([]top.Item, error) {
	members, counts := make([]likes.Member, len(ranked)), make(map[likes.ItemID]int64, len(ranked))
	for i, r := range ranked {
		members[i].Edge.Item, counts[r.ID] = likes.Item{Type: which.Type, ID: r.ID}, r.Count
	}
	members, err := c.loadTextIDs(ctx, ids.Items, members)
	if err != nil || len(members) == 0 {
		return shown, err
	}
	items := make([]likes.Item, len(members))
	for i, m := range members {
		items[i] = m.Edge.Item
	}
	decisions, err := c.decideVisibility(ctx, viewer, items)
	if err != nil {
		return nil, err
	}
	if items, _ = filterByDecision(decisions, items, countsShown); which.Window == top.AllTime { // match the counts of /v1/count
		current := c.totals(ctx, c.api.pages(), []likes.Counter{which.Counter}, items, nil, nil)
		for i, item := range items {
			if current.err(i) == nil {
				counts[item.ID] = current.counts.at(0, i).N
			}
		}
	}
	for _, item := range items {
		if counts[item.ID] > 0 {
			shown = append(shown, top.Item{ID: item.ID, Count: counts[item.ID]})
		}
	}
	return shown, nil
}
