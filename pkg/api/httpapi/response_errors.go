package httpapi

import (
	"context"
	"errors"
	"net/http"
	"strconv"

	"likectl/pkg/access/abuse"
	"likectl/pkg/access/auth"
	"likectl/pkg/base/admission"
	"likectl/pkg/changes"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// These kinds of error arise in the HTTP layer, not in the service.
var (
	errRoute    = errors.New("no such route")
	errMethod   = errors.New("method not allowed")
	errScope    = errors.New("scope of the token is too small")
	errSlow     = errors.New("body came too slowly")
	errTooLarge = errors.New("body is too large")
	errHeader   = errors.New("header is too large")
	errMedia    = errors.New("media type is not JSON")
	errRate     = errors.New("called too often")
	errPanic    = errors.New("handler panicked")
)

// errRequest is the error for malformed HTTP.
var errRequest = likes.Errorf(likes.ErrInvalid, "this is not an HTTP/1.1 request: its request line, a header or its body framing is malformed")

// problemError adds request-specific details to an error kind.
type problemError struct {
	kind   error
	detail string
	allow  string // value of the Allow header
	retry  int    // overrides the default Retry-After
}

func (e *problemError) Error() string { return e.kind.Error() }
func (e *problemError) Unwrap() error { return e.kind }

// row describes the HTTP response for one kind of error.
type row struct {
	kind   error
	status int
	// code is the stable name that programs test for.
	code  string
	title string
	// detail is a message that is safe to show to any client. If own is true, the client gets the error's message
	// instead. Set own only for errors that describe nothing but the client's input.
	detail string
	own    bool
	// retry is Retry-After in seconds, or 0 if retrying will not help.
	retry int
}

// table maps error kinds to HTTP responses. The first match wins. ErrUncertain
// comes first, so that a write that may have been applied is never reported as
// not applied.
var table = [...]row{
	{likes.ErrUncertain, 503, "uncertain", "The outcome is uncertain", "the operation may have been applied; repeating it is safe", false, 1},
	{store.ErrRefused, 500, "internal", "Internal error", "the store refused the operation; nothing was applied; the server's log has the cause", false, 0},
	{likes.ErrInvalid, 400, "invalid", "The request is invalid", "", true, 0},
	{likes.ErrNotFound, 404, "not_found", "There is no such item", "there is no such item, or you may not see it", false, 0},
	{likes.ErrErased, 403, "erased", "The user has been erased", "this user has been erased; nothing was applied, now or later", false, 0},
	{likes.ErrOverloaded, 503, "overloaded", "The service is overloaded", "the request was rejected to protect those in progress; nothing was applied", false, 1},
	{likes.ErrFenced, 503, "fenced", "This instance may not write now", "this instance has lost its lease; nothing was applied; retry, here or on another instance", false, 1},
	{likes.ErrNotYet, 503, "version_not_reached", "The version is not readable yet", "the write that the version token names is not visible on this instance yet", false, 1},
	{auth.ErrProviderDown, 503, "unavailable", "The identity provider is unavailable", auth.ErrProviderDown.Error(), false, 1},
	{admission.ErrAbandoned, 503, "unavailable", "The write came too late", "the connection was closed, or the request waited too long; nothing was applied; retry unless the user has clicked again", false, 1},
	{admission.ErrStopping, 503, "unavailable", "The instance is stopping", "this instance is stopping; nothing was applied; retry on another", false, 1},
	{likes.ErrUnavailable, 503, "unavailable", "A store is unavailable", "a store is not responding; nothing was applied", false, 1},

	{auth.ErrNoToken, 401, "unauthorized", "A token is needed", "send the header Authorization: Bearer TOKEN", false, 0},
	{auth.ErrExpired, 401, "token_expired", "The token has expired", "get a new token", false, 0},
	{auth.ErrToken, 401, "token_invalid", "The token is not accepted", "", true, 0},
	{errScope, 403, "forbidden", "The token's scope is insufficient", "this route needs a token with the scope service", false, 0},
	{abuse.ErrRefused, 403, "refused", "The like is refused", "this is not accepted from this user, address or device; nothing was applied; unlikes are still accepted", false, 0},
	{errRoute, 404, "no_such_route", "There is no such route", "there is nothing at this path; GET /openapi.json lists the routes", false, 0},
	{errMethod, 405, "method_not_allowed", "The method is not allowed here", "the header Allow names the methods of this path", false, 0},
	{errSlow, 408, "body_timeout", "The body came too slowly", "the body did not arrive in time; nothing was applied", false, 0},
	{changes.ErrExpired, 410, "cursor_expired", "The cursor has expired", "", true, 0},
	{errTooLarge, 413, "body_too_large", "The body is too large", "the body is too large", false, 0},
	{errHeader, 431, "header_too_large", "The header is too large", "the request line and headers exceed the server's limit; send long lists in a body", false, 0},
	{errMedia, 415, "unsupported_media_type", "The body is not JSON", "send Content-Type: application/json in UTF-8", false, 0},
	{errRate, 429, "rate_limited", "Too many requests", "a rate limit is exceeded; nothing was applied", false, 1},

	// Services normally translate context errors. These two rows are the
	// fallback.
	{context.DeadlineExceeded, 503, "timeout", "The request timed out", "the store did not respond in time; a write may have been applied; repeating it is safe", false, 1},
	{context.Canceled, 503, "timeout", "The request was cancelled", "the request was cancelled; a write may have been applied; repeating it is safe", false, 1},
}

// internal is the response for any other error, which indicates a bug.
var internal = row{errPanic, 500, "internal", "Internal error", "this is a bug in the service; a write may have been applied; repeating it is safe", false, 0}

// find returns the entry of table that matches err. If none matches, it returns the response for internal errors.
func find(err error) *row {
	for i := range table {
		if errors.Is(err, table[i].kind) {
			return &table[i]
		}
	}
	return &internal
}

// index returns the row's index in table. It returns 0 for the fallback row, which is not in table.
func (r *row) index() int {
	for i := range table {
		if r == &table[i] {
			return i
		}
	}
	return 0
}

// detailOf returns the error message for the client.
func (r *row) detailOf(err error) string {
	var p *problemError
	if errors.As(err, &p) && p.detail != "" {
		return p.detail
	}
	if r.own {
		return err.Error()
	}
	return r.detail
}

// problem replaces the response with an RFC 9457 problem document for err, and sets the matching headers.
func (c *call) problem(ctx context.Context, h http.Header, err error) {
	row := find(err)
	c.hungUp = c.failedByHangUp(err)
	if !c.hungUp {
		c.log(ctx, "request failed", row.status, row, err)
	}

	// A "not found" response for an item stays cacheable if a successful response would have been. It then replaces the
	// item's old count in shared caches. Other errors are never cacheable.
	if row.code != "not_found" || !c.isShared() {
		c.cache, c.vary = noStore, nil
	}
	c.status = row.status
	c.like, c.etag, c.stale = "", "", false

	if row.status == http.StatusUnauthorized {
		challenge := `Bearer realm="likectl"`
		if row.code != "unauthorized" { // RFC 6750, 3.1: omit the error code if the client sent no token
			challenge += `, error="invalid_token"`
		}
		h["Www-Authenticate"] = []string{challenge}
	}
	if p, ok := errors.AsType[*problemError](err); ok && p.allow != "" {
		h["Allow"] = []string{p.allow}
	}
	entry := entryErrorOf(err)
	if entry.RetryAfter > 0 {
		h["Retry-After"] = []string{strconv.Itoa(entry.RetryAfter)}
	}

	c.respond(&problemDocument{
		Type: "urn:likectl:error:" + row.code, Title: row.title, Status: row.status,
		Detail: entry.Detail, Code: entry.Code, RetryAfter: entry.RetryAfter, RequestID: c.id,
	})
}

type problemDocument struct {
	Type       string `json:"type"`
	Title      string `json:"title"`
	Status     int    `json:"status"`
	Detail     string `json:"detail"`
	Code       string `json:"error"`
	RetryAfter int    `json:"retry_after,omitzero"`
	RequestID  string `json:"request_id"`
}

// entryError is the error of one entry of a batch.
type entryError struct {
	Code       string `json:"error"`
	Detail     string `json:"detail"`
	RetryAfter int    `json:"retry_after,omitzero"`
}

func entryErrorOf(err error) entryError {
	row := find(err)
	entry := entryError{Code: row.code, Detail: row.detailOf(err), RetryAfter: row.retry}
	if p, ok := errors.AsType[*problemError](err); ok && p.retry > 0 {
		entry.RetryAfter = p.retry
	}
	return entry
}

// failures gathers the errors of a batch's entries.
type failures struct {
	n     int
	fault bool  // all errors so far are server errors
	first error // the error to report: the first ErrUncertain, or else the first error
	ours  error // the first server error, for the log
}

func (f *failures) add(err error) {
	if err == nil {
		return
	}
	fault := find(err).status >= 500
	f.n++
	if f.n == 1 {
		f.first, f.fault = err, true
	}
	f.fault = f.fault && fault
	if fault && f.ours == nil {
		f.ours = err
	}
	if errors.Is(err, likes.ErrUncertain) && !errors.Is(f.first, likes.ErrUncertain) {
		f.first = err
	}
}

// of returns an error for the whole batch if all n entries failed with server errors. Otherwise it logs the first
// server error, if any, and returns nil.
func (f *failures) of(ctx context.Context, c *call, n int) error {
	switch {
	case f.n == n && f.fault:
		return f.first
	case f.ours != nil:
		c.log(ctx, "some entries of a request failed", http.StatusOK, find(f.ours), f.ours)
	}
	return nil
}
