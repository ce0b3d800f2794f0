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
