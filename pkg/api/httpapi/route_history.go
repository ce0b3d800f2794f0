package httpapi

import (
	"context"
	"time"

	"likectl/pkg/access/visibility"
	"likectl/pkg/changes/toplists"
	"likectl/pkg/store"
)

const defaultDays = 30

// history answers GET /v1/history, with the visibility of GET /v1/count.
func (a *API) history(ctx context.Context, c *call) error {
	q, err := c.query("item_id", "item_type", "type", "counter", "days", "user_id")
	if err != nil {
		return err
	}
	var key store.Key
	if key.Item, err = q.item(&a.cfg.Types); err != nil {
		return err
	}
	if key.Counter, err = q.counterOrScore(); err != nil {
		return err
	}
	dayCount, err := q.number("days", 1, toplists.MaxDays, defaultDays)
	if err != nil {
		return err
	}
	viewer, err := q.viewer(c)
	if err != nil {
		return err
	}
	if a.cfg.History == nil {
		return disabled("top.enabled")
	}

	if viewer == visibility.Anonymous {
		c.cache, c.vary = shared, varyCount
	}
	decision, err := c.resolveVisible(ctx, &viewer, &key.Item)
	if err != nil {
		return err
	}
	if !decision.CountsShown {
		c.respond(&itemHistory{Hidden: true})
		return nil
	}

	days, err := a.cfg.History(ctx, key, dayCount)
	if err != nil {
		return explainWait(err)
	}

	var body itemHistory
	for _, day := range days {
		body.Days = append(body.Days, countOfDay{Date: day.Date.Format(time.DateOnly), Count: day.Count})
	}
	c.respond(&body)
	return nil
}

type itemHistory struct {
	Hidden bool         `json:"hidden,omitzero"`
	Days   []countOfDay `json:"days"`
}

type countOfDay struct {
	Date  string `json:"date"`
	Count int64  `json:"count"`
}
