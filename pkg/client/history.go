package client

import (
	"context"
	"strconv"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// Day is an item's count on one day.
type Day struct {
	// Date is in UTC, such as 2026-01-31.
	Date  string `json:"date"`
	Count int64  `json:"count"`
}

// History returns an item's counts of the last 1 to 365 days, oldest first. It returns none if the counts are hidden
// from the viewer, who may be 0.
func (c *Client) History(ctx context.Context, counter likes.Counter, viewer likes.UserID, item likes.Item, days int) ([]Day, error) {
	query, err := c.viewerQuery(counter, item.Type, viewer)
	if err != nil {
		return nil, err
	}
	query.Set("item_id", c.format(ids.Items, int64(item.ID)))
	query.Set("days", strconv.Itoa(days))
	var response struct{ Days []Day }
	err = c.get(ctx, "/v1/history", query, &response)
	return response.Days, err
}
