package adminapi

import (
	"context"

	"likectl/pkg/jobs/moderation"
)

// The look-ups are POST requests too, which keeps ids out of the logs of proxies.
const pathItem, pathUser, pathRetract = "/admin/v1/item", "/admin/v1/user", "/admin/v1/retract"

// WithModeration adds the calls that look up items and users, and take reactions back.
func (h *Handler) WithModeration(m moderation.Moderator) *Handler {
	post(h, pathItem, m.LookUpItem)
	post(h, pathUser, m.LookUpUser)
	post(h, pathRetract, m.Retract)
	return h
}

// LookUpItem runs [moderation.Stores.LookUpItem] in the server.
func (c *Client) LookUpItem(ctx context.Context, q moderation.Query) (moderation.Item, error) {
	return postJSON[moderation.Item](ctx, c, pathItem, q)
}

// LookUpUser runs [moderation.Stores.LookUpUser] in the server.
func (c *Client) LookUpUser(ctx context.Context, q moderation.Query) (moderation.User, error) {
	return postJSON[moderation.User](ctx, c, pathUser, q)
}

// Retract runs [moderation.Stores.Retract] in the server.
func (c *Client) Retract(ctx context.Context, r moderation.Retraction) (moderation.Retracted, error) {
	return postJSON[moderation.Retracted](ctx, c, pathRetract, r)
}
