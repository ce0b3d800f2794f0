package httpapi

import (
	"context"
	"slices"

	"likectl/pkg/auth"
	"likectl/pkg/likes"
	"likectl/pkg/visibility"
)

// viewer returns the user whose permissions apply. With a user token, that is the token's user. With a service token,
// it is the user in user_id, or [visibility.Backend] if there is none. Without a token, it is [visibility.Anonymous].
func (c *call) viewer(named likes.UserID) (likes.UserID, error) {
	user, err := c.optionalActor(named)
	if user == 0 && c.caller.Scope >= auth.Service {
		return visibility.Backend, err
	}
	return user, err
}

// requireVisible checks that the viewer may see an item. Every refusal is ErrNotFound, so that a private item
// looks like one that does not exist.
func (c *call) requireVisible(ctx context.Context, viewer likes.UserID, item likes.Item) (visibility.Decision, error) {
	d, err := c.api.cfg.Guard.One(ctx, viewer, item)
	c.stale = c.stale || d.Stale
	if err == nil && !d.Visible {
		err = likes.ErrNotFound
	}
	return d, err
}

// resolveVisible resolves text ids to keys, and then checks that the viewer may see the item.
func (c *call) resolveVisible(ctx context.Context, viewer *likes.UserID, item *likes.Item) (visibility.Decision, error) {
	if err := c.findOne(ctx, viewer, item); err != nil {
		return visibility.Decision{}, err
	}
	return c.requireVisible(ctx, *viewer, *item)
}

// decideVisibility decides whether the viewer may see each item. If a decision is based on stale data, the response
// is marked as stale.
func (c *call) decideVisibility(ctx context.Context, viewer likes.UserID, items []likes.Item) (visibility.Decisions, error) {
	decisions, err := c.api.cfg.Guard.Look(ctx, viewer, items)
	c.stale = c.stale || slices.ContainsFunc(decisions, stale)
	return decisions, err
}

// decideVisibilityPartial is like [call.decideVisibility], but can return partial results. If the store fails, it
// uses the last cached decisions. It then returns those decisions, the indexes of the items that have none, and
// the store's error. If no item has a cached decision, it returns only the error.
func (c *call) decideVisibilityPartial(ctx context.Context, viewer likes.UserID, items []likes.Item) (decisions visibility.Decisions, unknown []int, err error) {
	if decisions, err = c.decideVisibility(ctx, viewer, items); err == nil {
		return decisions, nil, nil
	}
	if decisions, unknown = c.api.cfg.Guard.LastKnown(viewer, items); len(unknown) == len(items) {
		return nil, nil, err
	}
	c.stale = true
	return decisions, unknown, err
}

func stale(d visibility.Decision) bool { return d.Stale }

func visible(d visibility.Decision) bool     { return d.Visible }
func countsShown(d visibility.Decision) bool { return d.CountsShown }

// filterByDecision returns the entries whose visibility decision satisfies the predicate, and their indexes. If every entry
// matches, the indexes are nil.
func filterByDecision[T any](decisions visibility.Decisions, all []T, want func(visibility.Decision) bool) (some []T, at []int) {
	if !slices.ContainsFunc(decisions, func(d visibility.Decision) bool { return !want(d) }) {
		return all, nil
	}
	some, at = make([]T, 0, len(all)), make([]int, 0, len(all))
	for i := range all {
		if want(decisions[i]) {
			some, at = append(some, all[i]), append(at, i)
		}
	}
	return some, at
}

// unblocked removes the users who block, or are blocked by, the viewer.
func (a *API) unblocked(ctx context.Context, viewer likes.UserID, page []likes.Member) ([]likes.Member, error) {
	if a.cfg.Catalog == nil || viewer <= 0 || len(page) == 0 {
		return page, nil
	}
	users, blocked := make([]likes.UserID, len(page)), make([]bool, len(page))
	for i, m := range page {
		users[i] = m.Edge.User
	}
	if err := a.cfg.Catalog.Blocked(ctx, viewer, users, blocked); err != nil {
		return nil, likes.Errorf(likes.ErrUnavailable, "blocks: %w", err)
	}
	kept := page[:0]
	for i, m := range page {
		if !blocked[i] {
			kept = append(kept, m)
		}
	}
	return kept, nil
}

// filterVisible keeps only the items of a page that the viewer may see.
func (a *API) filterVisible(ctx context.Context, c *call, viewer likes.UserID, page []likes.Member) ([]likes.Member, error) {
	if len(page) == 0 || a.cfg.Guard.Open() {
		return page, nil
	}
	items := make([]likes.Item, len(page))
	for i, m := range page {
		items[i] = m.Edge.Item
	}
	decisions, err := c.decideVisibility(ctx, viewer, items)
	if err != nil {
		return nil, err
	}
	kept, _ := filterByDecision(decisions, page, visible)
	return kept, nil
}
