package httpapi

import (
	"context"
	"slices"

	"likectl/pkg/ids"
	"likectl/pkg/likes"
	"likectl/pkg/serving/followedlikers"
)

// followedLikers answers GET /v1/followed_likers.
func (a *API) followedLikers(ctx context.Context, c *call) error {
	body, err := a.hasInput(c)
	if err != nil {
		return err
	}
	if len(body.items) > followedlikers.MaxItems {
		return likes.Errorf(likes.ErrInvalid, "item_ids: want 1 to %d ids", followedlikers.MaxItems)
	}
	user, err := c.actor(body.user)
	if err != nil {
		return err
	}
	if a.cfg.Followed == nil {
		return errRoute
	}

	items := unique(body.items)
	users := []likes.UserID{user}
	spelled := c.names.spellings(items)
	if err := c.resolve(ctx, c.lookupMode(), users, items); err != nil {
		return err
	}
	listable, err := c.listable(ctx, body.counter, users[0], unique(slices.Clone(items)))
	if err != nil {
		return err
	}
	found, partial, err := a.cfg.Followed(ctx, body.counter, users[0], listable)
	if err == nil {
		found, err = c.loadTextIDs(ctx, ids.Users, found)
	}
	if err != nil {
		return err
	}

	page := followedPage{Likers: map[string][]string{}, Partial: partial}
	for i, item := range items {
		var likers []string
		for _, m := range found {
			if m.Edge.Item == item {
				likers = append(likers, c.userText(m.Edge.User))
			}
		}
		page.Likers[c.itemText(spelled[i].ID)] = likers
	}
	c.respond(&page)
	return nil
}

type followedPage struct {
	Likers  map[string][]string `json:"likers"`
	Partial bool                `json:"partial"`
}

// listable returns the items whose likers the viewer could get from /v1/likers.
func (c *call) listable(ctx context.Context, counter likes.Counter, viewer likes.UserID, items []likes.Item) ([]likes.Item, error) {
	decisions, err := c.decideVisibility(ctx, viewer, items)
	if err != nil {
		return nil, err
	}
	var counted []likes.Item
	for i, item := range items {
		if decisions.At(i).CountsShown {
			counted = append(counted, item)
		}
	}
	return c.api.withOpenLikers(ctx, counter, viewer, counted)
}
