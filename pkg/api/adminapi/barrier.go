package adminapi

import (
	"context"
	"net/http"
)

// PathBarrier is the path that [Barrier] serves.
const PathBarrier = "/admin/v1/barrier"

// Barrier returns a handler that waits until all acknowledged operations are applied. It uses only
// the Authorize and Log fields of the Config.
func Barrier(c Config, wait func(context.Context) error) http.Handler {
	h := &Handler{config: c, mux: http.NewServeMux()}
	post(h, PathBarrier, func(ctx context.Context, none struct{}) (struct{}, error) { return none, wait(ctx) })
	return h
}

// Barrier waits until the server has applied every operation that it had acknowledged.
func (c *Client) Barrier(ctx context.Context) error {
	return c.call(ctx, http.MethodPost, PathBarrier, struct{}{}, &struct{}{})
}
