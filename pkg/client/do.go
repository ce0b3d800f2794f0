package client

import (
	"context"
	"net/http"
)

// Do calls any route of the API. The path may have a query. A body that is not nil is sent as JSON, and the response is
// decoded into the last argument.
func (c *Client) Do(ctx context.Context, method, path string, body, into any) error {
	read := method == http.MethodGet || path == "/v1/reactions" || path == "/v1/counts" || path == "/v1/has_liked"
	_, err := c.call(ctx, request{method: method, path: path, body: body, write: !read}, into)
	return err
}

// LenientReactions is like [Client.Do] for POST /v1/reactions. During an outage, the response keeps the counts of items
// whose own reactions are unknown, and names them in mine_unknown.
func (c *Client) LenientReactions(ctx context.Context, body, into any) error {
	_, err := c.call(ctx, request{method: http.MethodPost, path: "/v1/reactions", body: body, lenient: true}, into)
	return err
}
