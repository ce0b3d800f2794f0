package visibility

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"likectl/pkg/access/httpcall"
	"likectl/pkg/base/admission"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// AuthorizerConfig configures an external authorizer.
type AuthorizerConfig struct {
	httpcall.Endpoint

	// Types are the names of item types.
	Types likes.ItemTypes
	Log   *slog.Logger
}

// maxAnswer is the maximum size of a response in bytes. It is three times the size needed for [likes.MaxRead]
// decisions.
const maxAnswer = 64 << 10

const (
	// tripAfter is the number of consecutive failures that opens the circuit breaker. openFor is how long it stays
	// open. This time is short, because all requests fail meanwhile.
	tripAfter = 5
	openFor   = time.Second
	// tokenEvery is how often the bearer token is reloaded from its file.
	tokenEvery = 5 * time.Second
)

// Authorizer asks an external service for visibility decisions. It sends one POST for up to [likes.MaxRead] items:
//
//	{"viewer":"9","items":[{"item_id":"1","item_type":"post"}]}
//
// The viewer is null for an anonymous request, and for a backend that names no user. The response must have status 200,
// and one decision per item in the same order:
//
//	{"decisions":[{"visible":true,"counts":"shown"}]}
//
// The member "counts" is "shown" or "hidden". It may be omitted for invisible items. The member "locked" is optional.
// Any other response is an error.
type Authorizer struct {
	service *httpcall.Service
	types   likes.ItemTypes
}

// OpenAuthorizer reads the token and returns an authorizer, without contacting
// the service. It returns ErrInvalid for a bad field.
func OpenAuthorizer(ctx context.Context, cfg AuthorizerConfig) (*Authorizer, error) {
	service, err := httpcall.Open(ctx, httpcall.Config{
		Endpoint: cfg.Endpoint, Name: "authorizer", MaxAnswer: maxAnswer, TripAfter: tripAfter, OpenFor: openFor,
		TokenEvery: tokenEvery, Log: cfg.Log,
	})
	if err != nil {
		return nil, err
	}
	return &Authorizer{service, cfg.Types}, nil
}

// Close stops reloading the token and closes idle connections.
func (a *Authorizer) Close(context.Context) error {
	a.service.Close()
	return nil
}

// The request and response bodies.
type (
	question struct {
		Viewer *string `json:"viewer"`
		Items  []named `json:"items"`
	}
	named struct {
		ItemID   string `json:"item_id"`
		ItemType string `json:"item_type"`
	}
	verdict struct {
		Visible *bool  `json:"visible"`
		Counts  string `json:"counts"`
		Locked  bool   `json:"locked"`
	}
)

// Decide requests decisions for 1 to [likes.MaxRead] items, and returns them in order.
func (a *Authorizer) Decide(ctx context.Context, viewer likes.UserID, items []likes.Item, out []Decision) error {
	defer admission.Elsewhere(ctx)()

	q := question{Items: make([]named, len(items))}
	if viewer > 0 {
		id := ids.Format(ctx, ids.Users, int64(viewer))
		q.Viewer = &id
	}
	for i, item := range items {
		q.Items[i] = named{ids.Format(ctx, ids.Items, int64(item.ID)), a.types.Name(item.Type)}
	}
	var answer struct {
		Decisions []verdict `json:"decisions"`
	}
	found := make([]Decision, len(items))
	if err := a.service.Ask(ctx, q, &answer, func() error { return decisions(answer.Decisions, found) }); err != nil {
		return fmt.Errorf("authorizer: %w", err)
	}
	copy(out, found)
	return nil
}

// decisions validates a response, which must have one verdict per item, and
// converts it.
func decisions(vs []verdict, out []Decision) error {
	if len(vs) != len(out) {
		return fmt.Errorf("its response has %d decisions for %d items", len(vs), len(out))
	}
	for i, v := range vs {
		switch {
		case v.Visible == nil:
			return fmt.Errorf("decisions[%d] does not say visible", i)
		case v.Counts != "shown" && v.Counts != "hidden" && (*v.Visible || v.Counts != ""):
			return fmt.Errorf("decisions[%d]: counts %.20q, want shown or hidden", i, v.Counts)
		}
		out[i] = Decision{Visible: *v.Visible, CountsShown: *v.Visible && v.Counts == "shown", Locked: *v.Visible && v.Locked}
	}
	return nil
}
