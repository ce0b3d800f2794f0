package httpapi

import (
	"context"
	"slices"

	"likectl/pkg/access/auth"
	"likectl/pkg/access/visibility"
	"likectl/pkg/likes"
	"likectl/pkg/serving/page"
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

// resolveVisible resolves text ids to keys, and checks that the viewer may see the item. Every refusal is ErrNotFound, so
// that a private item looks like one that does not exist.
func (c *call) resolveVisible(ctx context.Context, viewer *likes.UserID, item *likes.Item) (visibility.Decision, error) {
	p := c.read(ctx, page.Request{Viewer: *viewer, Items: []likes.Item{*item}})
	if p.Viewer.Err != nil && c.api.viewerMatters() {
		return visibility.Decision{}, p.Viewer.Err
	}
	*viewer = likes.UserID(p.Viewer.Key())
	item.ID = likes.ItemID(p.Items[0].ID.Key())
	return p.Items[0].Decision, p.Items[0].Err
}

// viewerMatters reports whether anything may be restricted.
func (a *API) viewerMatters() bool { return !a.cfg.Guard.Open() && !a.cfg.Guard.Unrestricted() }

// decideVisibility decides whether the viewer may see each item. If a decision is based on stale data, the response
// is marked as stale.
func (c *call) decideVisibility(ctx context.Context, viewer likes.UserID, items []likes.Item) (visibility.Decisions, error) {
	decisions, err := c.api.cfg.Guard.Look(ctx, viewer, items)
	c.stale = c.stale || slices.ContainsFunc(decisions, stale)
	return decisions, err
}

func stale(d visibility.Decision) bool { return d.Stale }

// unblocked removes the users who block, or are blocked by, the viewer.
func (a *API) unblocked(ctx context.Context, viewer likes.UserID, members []likes.Member) ([]likes.Member, error) {
	if a.cfg.Catalog == nil || viewer <= 0 || len(members) == 0 {
		return members, nil
	}
	users := make([]likes.UserID, len(members))
	blocked := make([]bool, len(members))
	for i, m := range members {
		users[i] = m.Edge.User
	}
	if err := a.cfg.Catalog.Blocked(ctx, viewer, users, blocked); err != nil {
		return nil, likes.Errorf(likes.ErrUnavailable, "blocks: %w", err)
	}
	kept := members[:0]
	for i, m := range members {
		if !blocked[i] {
			kept = append(kept, m)
		}
	}
	return kept, nil
}

// filterVisible keeps only the items of a page that the viewer may see.
func (a *API) filterVisible(ctx context.Context, c *call, viewer likes.UserID, members []likes.Member) ([]likes.Member, error) {
	if len(members) == 0 || a.cfg.Guard.Open() {
		return members, nil
	}
	items := make([]likes.Item, len(members))
	for i, m := range members {
		items[i] = m.Edge.Item
	}
	decisions, err := c.decideVisibility(ctx, viewer, items)
	if err != nil {
		return nil, err
	}
	kept := members[:0]
	for i, m := range members {
		if decisions.At(i).Visible {
			kept = append(kept, m)
		}
	}
	return kept, nil
}
