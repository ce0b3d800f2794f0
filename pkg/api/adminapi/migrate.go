package adminapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
)

// PathMigrate is the route that `likectl migrate` calls. It has its own handler, [Migrate]. The handler from [New]
// belongs to the running tier, and this route must stay available while a migration replaces that tier.
const PathMigrate = "/admin/v1/migrate"

type migrateAnswer[A any] struct {
	Status A      `json:"status"`
	Error  *fault `json:"error,omitempty"`
}

// Migrate returns a handler for [PathMigrate] that calls the given function for each request. It uses only the
// Authorize and Log fields of the Config.
func Migrate[Q, A any](c Config, do func(context.Context, Q) (A, error)) http.Handler {
	h := &Handler{config: c, mux: http.NewServeMux()}
	post(h, PathMigrate, func(ctx context.Context, request Q) (migrateAnswer[A], error) {
		status, err := do(ctx, request)
		return migrateAnswer[A]{status, newFault(err)}, nil
	})
	return h
}

// Migrate sends a request to the server's [Migrate] handler and decodes the status that it returns.
func (c *Client) Migrate(ctx context.Context, request, status any) error {
	answer, err := postJSON[migrateAnswer[json.RawMessage]](ctx, c, PathMigrate, request)
	if err := cmp.Or(err, answer.Error.err()); err != nil {
		return err
	}
	return json.Unmarshal(answer.Status, status)
}
