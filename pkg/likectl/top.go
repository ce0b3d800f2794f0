package likectl

import (
	"context"
	"net/http"
)

// TopOptions select a top list. The zero value gives the 10 most liked items of all time.
type TopOptions struct {
	// Counter may also name a group with a score.
	Counter string
	// Window is "1h", "24h", "7d", "30d", "365d" or "all".
	Window string
	// Trending gives recent likes more weight.
	Trending bool
	// Limit is at most 100.
	Limit int
	// Offset is the number of items to skip. A list ends after 1000.
	Offset int
	// Owner and Topic limit the list to the items that have them. Owner needs a viewer, unless the server has
	// top.private_owners: false.
	Owner, Topic string
}

// Ranked is an item of a top list, with its count in the list's window.
type Ranked struct {
	Item
	Count int64 `json:"count"`
}

// Top returns the most liked or the trending items that the viewer may see. The server needs top.enabled.
func (c *Client) Top(ctx context.Context, viewer, itemType string, o TopOptions) ([]Ranked, error) {
	f := fields{"item_type": itemType, "counter": o.Counter, "window": o.Window, "limit": o.Limit, "offset": o.Offset, "owner_id": o.Owner, "topic": o.Topic}
	if o.Trending {
		f["order"] = "trending"
	}
	var response struct{ Items []Ranked }
	err := c.read(ctx, viewer, http.MethodGet, "top", f, &response)
	return response.Items, err
}

// HistoryOptions select a history. The zero value gives the likes of 30 days.
type HistoryOptions struct {
	// Counter may also name a group with a score.
	Counter string
	// Days is at most 365.
	Days int
}

// Day is an item's count on one day.
type Day struct {
	// Date is in UTC, such as 2026-01-31.
	Date  string `json:"date"`
	Count int64  `json:"count"`
}

// History returns an item's count on each day up to today, or no days if its counts are hidden from the viewer. The
// server needs top.enabled.
func (c *Client) History(ctx context.Context, viewer string, item Item, o HistoryOptions) ([]Day, error) {
	var response struct{ Days []Day }
	err := c.read(ctx, viewer, http.MethodGet, "history", fields{"counter": o.Counter, "days": o.Days}.with(item), &response)
	return response.Days, err
}
