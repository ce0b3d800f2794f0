package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"likectl/pkg/likes"
)

// ErrHidden means that only the item's owner may see its counts or likers.
var ErrHidden = errors.New("hidden")

// Error is an error response from the API. It wraps an error kind from
// pkg/likes, which tells whether anything was applied.
type Error struct {
	// Status is the HTTP status. It is 0 if the error belongs to one entry of a batch.
	Status int
	// Code is the stable error name, such as rate_limited. It is empty if the
	// response did not come from likectl.
	Code string
	// Detail is a human-readable explanation.
	Detail string
	// RequestID identifies the request in the server's log. It is empty if the error
	// belongs to one entry of a batch.
	RequestID string
	// RetryAfter is the suggested delay before a retry. It is 0 if unknown, or if retrying will not help.
	RetryAfter time.Duration

	kind  error
	where string
}

// Error describes the request, the response and the consequence.
func (e *Error) Error() string {
	b := e.where + ": "
	if e.Status != 0 {
		b += strconv.Itoa(e.Status) + " "
	}
	if e.Code != "" {
		b += e.Code + ": "
	}
	b += e.Detail
	if e.RequestID != "" {
		b += " (request " + e.RequestID + ")"
	}
	return b
}

// Unwrap returns the kind of error, such as [likes.ErrInvalid].
func (e *Error) Unwrap() error { return e.kind }

// problem is the JSON form of an error: an RFC 9457 document, or the shorter
// error of a batch entry.
type problem struct {
	Type       string `json:"type"`
	Detail     string `json:"detail"`
	Code       string `json:"error"`
	RetryAfter int64  `json:"retry_after"`
	RequestID  string `json:"request_id"`
}

// problemTypePrefix is the prefix of likectl's problem types.
const problemTypePrefix = "urn:likectl:error:"

// refused converts an unsuccessful response into an error. If a proxy responded to a write, the
// error is ErrUncertain, because the proxy may have forwarded the request before it sent a 502
// or 404. The exception is status 429, which means that the request was not admitted (RFC 6585).
func refused(q *request, r *http.Response, body []byte) error {
	var p problem
	if err := json.Unmarshal(body, &p); err == nil && strings.HasPrefix(p.Type, problemTypePrefix) {
		return p.err(q, r.StatusCode)
	}
	e := &Error{Status: r.StatusCode, kind: likes.ErrUnavailable, where: q.String(), RetryAfter: seconds(headerSeconds(r.Header))}
	e.Detail = fmt.Sprintf("the response is not from likectl: %.100q", body)
	if to := r.Header.Get("Location"); to != "" {
		e.Detail = fmt.Sprintf("the response is not from likectl: a redirect to %.100q", to)
	}
	switch {
	case r.StatusCode == http.StatusTooManyRequests:
		e.kind = likes.ErrOverloaded
	case !q.write && (r.StatusCode == http.StatusUnauthorized || r.StatusCode == http.StatusForbidden):
		e.kind = likes.ErrInvalid // a gateway will refuse it again
	case q.write:
		e.kind = likes.ErrUncertain
		e.Detail += "; it may have been applied, retrying is safe"
	}
	return e
}

// err converts the problem into an [Error]. status is 0 for a batch entry.
func (p *problem) err(q *request, status int) error {
	return &Error{
		Status: status, Code: p.Code, Detail: p.Detail, RequestID: p.RequestID, RetryAfter: seconds(p.RetryAfter),
		kind: kindOf(p.Code, status, q.write), where: q.String(),
	}
}

// kindOf maps an error code of the API to an error from pkg/likes. For an unknown
// code it uses the HTTP status, where a 4xx means that nothing was applied.
func kindOf(code string, status int, write bool) error {
	switch code {
	case "invalid", "refused": // listed explicitly, because batch entries have no status
		return likes.ErrInvalid
	case "not_found":
		return likes.ErrNotFound
	case "erased":
		return likes.ErrErased
	case "overloaded", "rate_limited":
		return likes.ErrOverloaded
	case "fenced":
		return likes.ErrFenced
	case "version_not_reached":
		return likes.ErrNotYet
	case "unavailable", "body_timeout":
		return likes.ErrUnavailable
	}
	switch {
	case status >= 400 && status < 500:
		return likes.ErrInvalid
	case write:
		return likes.ErrUncertain
	default:
		return likes.ErrUnavailable
	}
}

// headerSeconds parses a numeric Retry-After. It ignores the date form, since the server's clock may differ from ours.
func headerSeconds(h http.Header) int64 {
	n, err := strconv.ParseInt(h.Get("Retry-After"), 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// seconds converts n to a duration, clamped to between 0 and one day.
func seconds(n int64) time.Duration {
	const day = 24 * 60 * 60
	return time.Duration(min(max(n, 0), day)) * time.Second
}
