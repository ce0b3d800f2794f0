package fleet

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"
)

// Edge is a user's like of a post.
type Edge struct{ User, Item string }

// JSON returns the body of a like or an unlike.
func (e Edge) JSON() string {
	return fmt.Sprintf(`{"user_id":%q,"item_id":%q,"item_type":"post"}`, e.User, e.Item)
}

// Request is a recorded request and its outcome.
type Request struct {
	Method, URL string
	Begin, End  time.Time
	// Status and Body are those of the response.
	Status int
	Body   string
	// Failure describes the error. It is empty if the request was acknowledged.
	Failure string
}

// Record sends requests without retrying, and keeps their outcomes and each edge's acknowledged state.
// It is safe for concurrent use, provided that only one client writes each edge.
type Record struct {
	// Spools makes 202 an acknowledgement. Otherwise only 200 is.
	Spools bool

	mu       sync.Mutex
	requests []Request
	liked    map[Edge]bool
}

// Send sends a request and records it.
func (r *Record) Send(ctx context.Context, c Client, method, url, body string) Request {
	begin := time.Now()
	response, err := c.Send(ctx, method, url, body)
	request := Request{Method: method, URL: url, Begin: begin, End: time.Now(), Status: response.Status, Body: response.Body}
	spooled := r.Spools && response.Status == http.StatusAccepted
	switch {
	case err != nil:
		request.Failure = err.Error()
	case response.Status != http.StatusOK && !spooled:
		request.Failure = response.StatusLine + " " + response.Body
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests = append(r.requests, request)
	return request
}

// Write is Send for a like (POST) or an unlike (DELETE). After a failure, the edge's state is uncertain.
func (r *Record) Write(ctx context.Context, c Client, method, baseURL string, e Edge) Request {
	request := r.Send(ctx, c, method, baseURL+"/v1/like", e.JSON())
	if request.Failure == "" {
		r.Acknowledge(e, method == http.MethodPost)
	} else {
		r.forget(e)
	}
	return request
}

// Acknowledge records an edge's state, for callers that send the write themselves.
func (r *Record) Acknowledge(e Edge, liked bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.liked == nil {
		r.liked = map[Edge]bool{}
	}
	r.liked[e] = liked
}

func (r *Record) forget(e Edge) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.liked, e)
}

// Edges returns whether each edge is liked. It leaves out the uncertain ones.
func (r *Record) Edges() map[Edge]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.liked)
}

// Requests returns the requests that have ended. The caller must not change them.
func (r *Record) Requests() []Request {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clip(r.requests)
}

// Failed returns the requests that were not acknowledged.
func (r *Record) Failed() []Request {
	var failed []Request
	for _, request := range r.Requests() {
		if request.Failure != "" {
			failed = append(failed, request)
		}
	}
	return failed
}

// AwaitMore waits until n more requests have ended.
func (r *Record) AwaitMore(tb testing.TB, limit time.Duration, n int) {
	tb.Helper()
	before := len(r.Requests())
	Await(tb, limit, func() error {
		if ended := len(r.Requests()) - before; ended < n {
			return fmt.Errorf("only %d of %d requests have ended", ended, n)
		}
		return nil
	})
}
