package abuse

import (
	"context"
	"errors"
	"fmt"
	"time"

	"likectl/pkg/access/httpcall"
	"likectl/pkg/ids"
	"likectl/pkg/likes"
)

// Scorer configures an HTTP service that allows or rejects each attempt that has
// passed the other checks. The service receives a POST request with a body such as:
//
//	{"user_id":"1","item_id":"2","item_type":"post","ip":"192.0.2.1","device":"sha256:…","action":"like"}
//
// The ip and device fields are "" if unknown. The action is "like", "save" or the name of
// a configured counter. The service must respond with status 200 and either
// {"decision":"allow"} or {"decision":"refuse"}. Other fields in the response are ignored.
type Scorer struct {
	// An empty URL disables the scorer.
	httpcall.Endpoint

	// If FailClosed is set, attempts fail with likes.ErrUnavailable while the scorer
	// is down. By default they are allowed.
	FailClosed bool
}

// Results of scorer requests, used as metric labels.
const (
	resultAllow  = "allow"
	resultRefuse = "refuse"
	resultError  = "error"
	resultOpen   = "open"
	resultBusy   = "busy"
)

// Results returns the values passed to [Hooks].Scored: "allow", "refuse",
// "error", "open" (the circuit breaker is open) and "busy" (too many concurrent
// requests).
func Results() []string {
	return []string{resultAllow, resultRefuse, resultError, resultOpen, resultBusy}
}

const (
	// maxDecision is the maximum size of a response from the scorer, in bytes.
	maxDecision = 4 << 10
	// After tripAfter consecutive failures, the circuit breaker opens for openFor.
	tripAfter = 10
	openFor   = 5 * time.Second
)

// scorer is the client of the scoring service.
type scorer struct {
	service *httpcall.Service
	types   likes.ItemTypes
}

func openScorer(ctx context.Context, cfg *Config) (*scorer, error) {
	c := httpcall.Config{
		Endpoint: cfg.Scorer.Endpoint, Name: "scorer", MaxAnswer: maxDecision, TripAfter: tripAfter, OpenFor: openFor,
		TokenEvery: cfg.Refresh, TokenRead: cfg.read("token"), Log: cfg.Log.With("fail_closed", cfg.Scorer.FailClosed),
	}
	service, err := httpcall.Open(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("scorer: %w", err)
	}
	return &scorer{service, cfg.Types}, nil
}

// score calls the scorer and returns nil if the attempt may proceed.
func (g *Guard) score(ctx context.Context, a Attempt) error {
	allow, err := g.scorer.decide(ctx, a)
	if errors.Is(err, httpcall.ErrGone) {
		return likes.Errorf(likes.ErrUnavailable, "ask the scorer: %w", err)
	}
	if g.cfg.Hooks.Scored != nil {
		g.cfg.Hooks.Scored(resultOf(allow, err))
	}
	switch {
	case err == nil && !allow:
		return g.refuse(reasonScorer, ErrRefused)
	case err != nil && g.cfg.Scorer.FailClosed:
		return g.refuse(reasonScorerError, likes.Errorf(likes.ErrUnavailable, "ask the scorer: %w", err))
	default:
		return nil
	}
}

// resultOf returns the metric label for a scorer request; see [Results].
func resultOf(allow bool, err error) string {
	switch {
	case errors.Is(err, httpcall.ErrBusy):
		return resultBusy
	case errors.Is(err, httpcall.ErrOpen):
		return resultOpen
	case err != nil:
		return resultError
	case allow:
		return resultAllow
	default:
		return resultRefuse
	}
}

// scoreRequest is the body of a scorer request.
type scoreRequest struct {
	User   string `json:"user_id"`
	Item   string `json:"item_id"`
	Type   string `json:"item_type"`
	IP     string `json:"ip"`
	Device string `json:"device"`
	Action string `json:"action"`
}

// decide asks the scorer once.
func (s *scorer) decide(ctx context.Context, a Attempt) (allow bool, err error) {
	q := scoreRequest{
		User: ids.Format(ctx, ids.Users, int64(a.Edge.User)), Item: ids.Format(ctx, ids.Items, int64(a.Edge.Item.ID)),
		Type: s.types.Name(a.Edge.Item.Type), Device: a.Device.String(), Action: "like",
	}
	if a.Edge.Counter == likes.Saves {
		q.Action = "save"
	} else if a.Edge.Counter.IsConfigured() {
		q.Action = s.types.Counters.Name(a.Edge.Counter)
	}
	if a.Addr.IsValid() {
		q.IP = a.Addr.String()
	}
	var answer struct {
		Decision string `json:"decision"`
	}
	err = s.service.Ask(ctx, q, &answer, func() error {
		if answer.Decision != resultAllow && answer.Decision != resultRefuse {
			return fmt.Errorf("it decided %.20q, want allow or refuse", answer.Decision)
		}
		return nil
	})
	return err == nil && answer.Decision == resultAllow, err
}
