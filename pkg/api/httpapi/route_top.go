package httpapi

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"likectl/pkg/access/auth"
	"likectl/pkg/access/visibility"
	"likectl/pkg/changes/toplists"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/page"
	"likectl/pkg/store"
)

const defaultTop, maxTop = 10, 100

// top answers GET /v1/top.
func (a *API) top(ctx context.Context, c *call) error {
	q, err := c.query("item_type", "type", "counter", "window", "order", "limit", "offset", "owner_id", "topic", "user_id")
	if err != nil {
		return err
	}
	which, err := q.top(&a.cfg.Types)
	if err != nil {
		return err
	}
	limit, err := q.number("limit", 1, maxTop, defaultTop)
	if err != nil {
		return err
	}
	offset, err := q.number("offset", 0, toplists.Depth, 0)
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
	// If nothing is restricted, everybody sees the same list, and a failed lookup does no harm.
	viewer, err = c.findUser(ctx, viewer)
	if err != nil && a.viewerMatters() {
		return err
	}
	if which.Owner, err = c.findOwner(ctx, viewer, which.Owner); err != nil {
		return err
	}

	list, err := a.cfg.Top(ctx, which)
	if err != nil {
		return explainWait(err)
	}

	// The offset counts only shown items. Otherwise a short page would reveal the rank of a private one.
	shown, err := c.firstShown(ctx, viewer, which, list.Items, offset+limit)
	if err != nil {
		return explainWait(err)
	}
	shown = shown[min(offset, len(shown)):]
	if !which.Trending {
		slices.SortFunc(shown, toplists.Item.Compare)
	}

	var body topList
	for _, item := range shown {
		body.Items = append(body.Items, rankedItem{ItemID: c.itemText(item.ID), ItemType: a.cfg.Types.Name(which.Type), Count: item.Count})
	}
	if which.Window != toplists.AllTime {
		body.Since = new(list.Since.UTC())
	}
	c.respond(&body)
	return nil
}

type topList struct {
	Items []rankedItem `json:"items"`
	Since *time.Time   `json:"since,omitzero"`
}

type rankedItem struct {
	ItemID   string `json:"item_id"`
	ItemType string `json:"item_type"`
	Count    int64  `json:"count"`
}

// findOwner resolves the owner of a list, if there is one, and checks that the caller may ask for it.
func (c *call) findOwner(ctx context.Context, viewer, owner likes.UserID) (likes.UserID, error) {
	if owner == 0 {
		return 0, nil
	}
	owner, err := c.findUser(ctx, owner)
	if err != nil {
		return 0, err
	}

	allowed := c.api.cfg.PublicOwners || owner == viewer || c.caller.Scope >= auth.Service
	if !allowed {
		return 0, &problemError{kind: errScope, detail: "owner_id: top.private_owners shows this list only to its owner and to services"}
	}
	return owner, nil
}

// explainWait tells the client why a list is not ready. The texts of other server errors are only logged.
func explainWait(err error) error {
	if errors.Is(err, toplists.ErrFilling) || errors.Is(err, toplists.ErrRanking) {
		return &problemError{kind: likes.ErrUnavailable, detail: err.Error()}
	}
	return err
}

// top parses the parameters that select a top list.
func (q *query) top(types *likes.ItemTypes) (which toplists.Query, err error) {
	which.Window = toplists.AllTime
	if which.Type, err = q.itemType(types); err != nil {
		return which, err
	}
	if which.Counter, err = q.counterOrScore(); err != nil {
		return which, err
	}

	if name, ok := q.get("window"); ok {
		if which.Window, ok = toplists.ParseWindow(name); !ok {
			return which, likes.Errorf(likes.ErrInvalid, "window: want all, 1h, 24h, 7d, 30d or 365d")
		}
	}
	switch order, given := q.get("order"); {
	case order == "trending" && which.Window > toplists.AllTime:
		return which, likes.Errorf(likes.ErrInvalid, "order: trending needs a window of 1h, 24h or 7d")
	case order == "trending":
		which.Trending, which.Window = true, min(which.Window, toplists.Week)
	case given && order != "count":
		return which, likes.Errorf(likes.ErrInvalid, "order: want count or trending")
	}

	owner, err := q.id(ids.Users, "owner_id", false)
	if err != nil {
		return which, err
	}
	topic, given := q.get("topic")
	if given && topic == "" {
		return which, likes.Errorf(likes.ErrInvalid, "topic: empty; leave it out to list all topics")
	}
	which.Owner, which.Topic = likes.UserID(owner), topic
	return which, store.CheckItemTopic(topic)
}

// counterOrScore parses the counter parameter, which may name any counter, or a score.
func (q *query) counterOrScore() (likes.Counter, error) {
	name, given := q.get("counter")
	if !given {
		return likes.Likes, nil
	}
	c, err := q.configured.parse([]byte(name))
	if err == nil {
		return c, nil
	}
	if weights := q.configured.weights(name); len(weights) > 0 {
		return weights.Counter(), nil
	}
	if name != "" && slices.ContainsFunc(q.configured, func(c Counter) bool { return c.Group == name }) {
		return 0, likes.Errorf(likes.ErrInvalid, "counter: the group %s has no score; give its counters a weight in the server's configuration", name)
	}
	return 0, likes.Errorf(likes.ErrInvalid, "counter: %w", err)
}

// firstShown returns the first n ranked items whose counts the viewer may see. It checks them in growing batches, because
// the first batch is usually enough.
func (c *call) firstShown(ctx context.Context, viewer likes.UserID, which toplists.Query, ranked []toplists.Item, n int) (shown []toplists.Item, err error) {
	for batch := n; len(ranked) > 0 && len(shown) < n; batch *= 4 {
		batch = min(batch, len(ranked), likes.MaxRead)
		shown, err = c.appendShown(ctx, shown, viewer, which, ranked[:batch])
		if err != nil {
			return nil, err
		}
		ranked = ranked[batch:]
	}
	return shown[:min(n, len(shown))], nil
}

// appendShown appends the items whose counts the viewer may see. It omits the other items, because their
// rank would reveal their count.
func (c *call) appendShown(ctx context.Context, shown []toplists.Item, viewer likes.UserID, which toplists.Query, ranked []toplists.Item) ([]toplists.Item, error) {
	members := make([]likes.Member, len(ranked))
	counts := make(map[likes.ItemID]int64, len(ranked))
	for i, r := range ranked {
		members[i].Edge.Item = likes.Item{Type: which.Type, ID: r.ID}
		counts[r.ID] = r.Count
	}
	members, err := c.loadTextIDs(ctx, ids.Items, members)
	if err != nil || len(members) == 0 {
		return shown, err
	}
	items := make([]likes.Item, len(members))
	for i, m := range members {
		items[i] = m.Edge.Item
	}

	// For an all-time list, read the current counts too, so that they match those of /v1/count.
	var weights toplists.Weights
	if which.Window == toplists.AllTime {
		weights = ScoresOf(c.api.cfg.Counters)[which.Counter]
		if weights == nil {
			weights = toplists.Weights{which.Counter: 1}
		}
	}
	parts := slices.Sorted(maps.Keys(weights))
	p := c.read(ctx, page.Request{Viewer: viewer, Items: items, Counters: parts})

	for i, item := range items {
		found := &p.Items[i]
		if found.Undecided != nil {
			return nil, found.Undecided
		}
		if !found.CountsShown {
			continue
		}
		count := counts[item.ID]
		if len(parts) > 0 && found.Err == nil {
			count = 0
			for n, part := range parts {
				count += weights[part] * p.Count(i, n)
			}
		}
		if count > 0 {
			shown = append(shown, toplists.Item{ID: item.ID, Count: count})
		}
	}
	return shown, nil
}
