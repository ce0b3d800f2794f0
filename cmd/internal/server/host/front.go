package host

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"likectl/pkg/base/retry"
)

// calls tracks the requests that are in flight on a [Stack].
type calls struct {
	n atomic.Int64
	// cut cancels long admin calls, such as a reconcile, once the stack no longer serves.
	cut atomic.Pointer[cancellation]
}

type cancellation struct {
	ctx    context.Context //nolint:containedctx // the context only signals the cancellation
	cancel context.CancelFunc
}

// wait returns when no request is left.
func (c *calls) wait(ctx context.Context) error {
	for c.n.Load() > 0 {
		if err := retry.Sleep(ctx, time.Millisecond/2); err != nil {
			return err
		}
	}
	return nil
}

// front routes each HTTP request to the [Stack] that currently serves.
type front struct {
	serving atomic.Pointer[Stack]
	held    atomic.Pointer[chan struct{}] // nil unless requests are held; closed to release them
}

// Serving returns the stack that answers requests.
func (f *front) Serving() *Stack { return f.serving.Load() }

// enter returns the [Stack] that must handle a request, and counts the request as in flight. It waits while [front.Hold]
// has paused requests. If that wait times out, enter responds with 503 and returns nil.
func (f *front) enter(w http.ResponseWriter) *Stack {
	for {
		s := f.serving.Load()
		s.calls.n.Add(1)
		held := f.held.Load() // load this before rechecking f.serving: a hold is released only after the stacks are swapped
		if held == nil && f.serving.Load() == s {
			return s
		}
		s.calls.n.Add(-1)
		if held != nil {
			select {
			case <-*held:
			case <-time.After(s.host.Config.HTTP.RequestTimeout):
				w.Header().Set("Retry-After", "1")
				w.Header().Set("Content-Type", "application/problem+json")
				w.WriteHeader(http.StatusServiceUnavailable)
				_, _ = w.Write([]byte(`{"title":"Service Unavailable","status":503,"error":"unavailable","retry_after":1,` +
					`"detail":"a migration is switching the database; nothing was applied"}`)) // the client may be gone
				return nil
			}
		}
	}
}

// Hold implements migrate.Host.
func (f *front) Hold(ctx context.Context) (func(), error) {
	held := make(chan struct{})
	f.held.Store(&held)
	release := func() { f.held.Store(nil); close(held) }
	if err := f.serving.Load().calls.wait(ctx); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// ServeHTTP answers a request to the API.
func (f *front) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s := f.enter(w); s != nil {
		defer s.calls.n.Add(-1)
		s.API.ServeHTTP(w, r)
	}
}

// Refuse implements httpserver.Refuser.
func (f *front) Refuse(w http.ResponseWriter, r *http.Request, status int) {
	f.serving.Load().API.Refuse(w, r, status)
}

// ServeAdmin answers a request to the admin listener.
func (f *front) ServeAdmin(w http.ResponseWriter, r *http.Request) {
	if s := f.enter(w); s != nil {
		defer s.calls.n.Add(-1)
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer context.AfterFunc(s.calls.cut.Load().ctx, cancel)() //nolint:contextcheck // either context cancels the call
		s.Admin.ServeHTTP(w, r.WithContext(ctx))
	}
}

// swap routes requests to another stack, and waits for the previous stack's requests to finish.
func (f *front) swap(ctx context.Context, to *Stack) error {
	cut, cancel := context.WithCancel(context.WithoutCancel(ctx))
	to.calls.cut.Store(&cancellation{cut, cancel})
	from := f.serving.Swap(to)
	if from == nil {
		return nil
	}
	if from.API != nil {
		defer from.API.EndStreams() // open streams would keep reading the old tier
	}
	defer time.AfterFunc(from.host.Config.HTTP.RequestTimeout, from.calls.cut.Load().cancel).Stop()
	return from.calls.wait(ctx)
}
