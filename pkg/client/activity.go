package client

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"likectl/pkg/changes"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// Changes returns a page of the changes that follow the cursor. The cursor "" starts at the oldest change, and "now"
// starts at the present. If there are no changes yet, the server waits for one, for at most the given duration. Changes
// needs a service token.
//
// An [Error] with the code cursor_expired means that changes were missed. The consumer must then get a new cursor and
// reload its data from an export.
func (c *Client) Changes(ctx context.Context, cursor string, limit int, wait time.Duration) (page changes.Page, err error) {
	seconds := min(wait, c.cfg.Timeout/2, time.Minute) / time.Second
	err = c.get(ctx, "/v1/changes", url.Values{"cursor": {cursor}, "limit": {strconv.Itoa(limit)}, "wait": {strconv.Itoa(int(seconds))}}, &page)
	return page, err
}

// TopQuery selects the ranking that [Client.Top] returns. Only Type is required.
type TopQuery struct {
	Type    likes.ItemType
	Counter likes.Counter
	// Window is the period that the ranking covers: "all" (the default), "1h", "24h", "7d", "30d" or "365d".
	Window   string
	Trending bool
	Limit    int
	// Viewer lets a client with a service token request the ranking as this user would see it.
	Viewer likes.UserID
	// Score names a group with weights, and replaces Counter.
	Score  string
	Offset int
	// Owner and Topic limit the ranking to the items that have them.
	Owner likes.UserID
	Topic string
}

// Ranked is an item in a ranking, with its count for the requested period.
type Ranked struct {
	Item  likes.Item
	Count int64
}

// Top returns the most liked or the trending items.
func (c *Client) Top(ctx context.Context, q TopQuery) ([]Ranked, error) {
	query, err := c.viewerQuery(cmp.Or(q.Counter, likes.Likes), q.Type, q.Viewer)
	if err != nil {
		return nil, err
	}
	query.Set("window", cmp.Or(q.Window, "all"))
	if q.Limit != 0 {
		query.Set("limit", strconv.Itoa(q.Limit))
	}
	if q.Score != "" {
		query.Set("counter", q.Score)
	}
	if q.Offset != 0 {
		query.Set("offset", strconv.Itoa(q.Offset))
	}
	if q.Owner != 0 {
		query.Set("owner_id", c.userID(q.Owner))
	}
	if q.Topic != "" {
		query.Set("topic", q.Topic)
	}
	if q.Trending {
		query.Set("order", "trending")
	}

	var answer struct {
		Items []struct {
			ID    string `json:"item_id"`
			Count int64  `json:"count"`
		} `json:"items"`
	}
	if err := c.get(ctx, "/v1/top", query, &answer); err != nil {
		return nil, err
	}

	list := make([]Ranked, len(answer.Items))
	for i, item := range answer.Items {
		id, err := c.parse(ids.Items, item.ID)
		if err != nil {
			return nil, err
		}
		list[i] = Ranked{likes.Item{Type: q.Type, ID: likes.ItemID(id)}, item.Count}
	}
	return list, nil
}

// FollowedLikers returns, for each item, up to three people who like the item and
// whom the user follows. It accepts at most 50 items. The partial result is true if
// the server checked only some of the people whom the user follows.
func (c *Client) FollowedLikers(
	ctx context.Context, counter likes.Counter, user likes.UserID, t likes.ItemType, items []likes.ItemID,
) (likers [][]likes.UserID, partial bool, err error) {
	query, err := c.viewerQuery(counter, t, user)
	if err != nil {
		return nil, false, err
	}
	for _, id := range items {
		query.Add("item_ids", c.format(ids.Items, int64(id)))
	}
	var answer struct {
		Likers  map[string][]string `json:"likers"`
		Partial bool                `json:"partial"`
	}
	if err := c.get(ctx, "/v1/followed_likers", query, &answer); err != nil {
		return nil, false, err
	}
	likers = make([][]likes.UserID, len(items))
	for i, item := range query["item_ids"] {
		for _, text := range answer.Likers[item] {
			id, err := c.parse(ids.Users, text)
			if err != nil {
				return nil, false, err
			}
			likers[i] = append(likers[i], likes.UserID(id))
		}
	}
	return likers, answer.Partial, nil
}

func (c *Client) viewerQuery(counter likes.Counter, t likes.ItemType, viewer likes.UserID) (url.Values, error) {
	query := url.Values{"item_type": {c.types.Name(t)}, "counter": {c.counterName(counter)}}
	switch own := c.cfg.User; {
	case viewer == 0 || viewer == own:
	case own == 0:
		query.Set("user_id", c.userID(viewer))
	default:
		return nil, errOther(viewer, own)
	}
	return query, c.checkType(t)
}

func (c *Client) get(ctx context.Context, path string, query url.Values, into any) error {
	_, err := c.call(ctx, request{method: http.MethodGet, path: path + "?" + query.Encode()}, into)
	return err
}
