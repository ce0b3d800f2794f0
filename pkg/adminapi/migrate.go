package adminapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
)

// PathMigrate is the route of `likectl migrate`. It is not part of [New]'s handler, since it must
// outlive the tier that it replaces.
const PathMigrate = "/admin/v1/migrate"

type migrateAnswer[A any] struct {
	Status A      `json:"status"`
	Error  *fault `json:"error,omitempty"`
}

// Migrate returns the handler of [PathMigrate], which passes requests to do. Of the Config it uses
// Authorize and Log.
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
	answer, err := ask[migrateAnswer[json.RawMessage]](ctx, c, PathMigrate, request)
	if err := cmp.Or(err, answer.Error.err()); err != nil {
		return err
	}
	return json.Unmarshal(answer.Status, status)
}
