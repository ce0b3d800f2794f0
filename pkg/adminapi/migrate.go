package adminapi

import (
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
	h.mux.HandleFunc("POST "+PathMigrate, func(w http.ResponseWriter, r *http.Request) {
		var request Q
		if h.read(w, r, &request) {
			status, err := do(r.Context(), request)
			h.answer(w, http.StatusOK, "application/json", migrateAnswer[A]{status, newFault(err)})
		}
	})
	return h
}

// Migrate sends a request to the handler of the same name and decodes the status that it returns.
func (c *Client) Migrate(ctx context.Context, request, status any) error {
	var answer migrateAnswer[json.RawMessage]
	if err := c.call(ctx, http.MethodPost, PathMigrate, request, &answer); err != nil {
		return err
	}
	if err := answer.Error.err(); err != nil {
		return err
	}
	return json.Unmarshal(answer.Status, status)
}
