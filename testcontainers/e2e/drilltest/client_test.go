package drilltest_test

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	harness "likectl/testcontainers/support/fleet"
)

// The client closes idle connections before the server does, which would fail a request.
var client = &http.Client{Timeout: patience, Transport: &http.Transport{
	MaxIdleConnsPerHost: 2048, IdleConnTimeout: 2 * time.Second, DisableCompression: true,
}}

// span is a period of time.
type span struct{ from, to time.Time }

func (s span) length() time.Duration { return s.to.Sub(s.from) }

func (s span) overlaps(other span) bool { return s.from.Before(other.to) && other.from.Before(s.to) }

// response has the members of all responses that the drill reads.
type response struct {
	span
	// status is 0 if no JSON arrived.
	status           int
	stale, versioned bool
	text             string

	Error       string
	Counts      map[string]map[string]int
	Errors      map[string]struct{ Error string }
	Mine        map[string][]string
	MineUnknown []string `json:"mine_unknown"`
	Locked      []string
	AsOf        time.Time `json:"as_of"`
	Count       *int
	Mode        int
	Spool       struct{ Operations int }
}

func send(ctx context.Context, method, url, token, body string) (r response) {
	r.from = time.Now()
	err := r.receive(ctx, method, url, token, body)
	r.to = time.Now()
	if err != nil {
		r.status = 0
		r.text += err.Error()
	}
	return r
}

func (r *response) receive(ctx context.Context, method, url, token, body string) error {
	api := harness.Client{Token: token, HTTP: client}
	got, err := api.Send(ctx, method, url, body, "Prefer", "handling=lenient")
	if err != nil {
		return err
	}
	r.status = got.Status
	r.stale = got.Stale()
	r.versioned = got.Version() != ""
	r.text = got.Body
	if method == http.MethodPut {
		return nil // an item's member "counts" has another type
	}
	return json.Unmarshal([]byte(got.Body), r)
}

func readFeed(ctx context.Context, url, token string, items []int64) response {
	names := make([]string, len(items))
	for i, item := range items {
		names[i] = itemID(item)
	}
	query := "item_type=post&counter_types=" + strings.Join(counters, ",") + "&item_ids=" + strings.Join(names, ",")
	return send(ctx, http.MethodGet, url+"/v1/reactions?"+query, token, "")
}

// The outcomes of a request.
const (
	whole      = "whole"
	countsOnly = "counts only" // some own reactions are unknown
	partial    = "partial"     // some items failed
	accepted   = "accepted"
	failed     = "failed"
)

// outcome classifies a response. A refusal by a rule is a whole answer.
func (r *response) outcome() string {
	for _, entry := range r.Errors {
		if entry.Error != "not_found" {
			return partial
		}
	}
	switch {
	case r.status == 0 || r.status >= http.StatusInternalServerError:
		return failed
	case r.status == http.StatusAccepted:
		return accepted
	case len(r.MineUnknown) > 0:
		return countsOnly
	default:
		return whole
	}
}

// uncertain reports whether a failed write may have been applied.
func (r *response) uncertain() bool {
	return r.status == 0 || r.Error == "uncertain" || r.Error == "timeout"
}
