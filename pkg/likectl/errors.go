package likectl

import (
	"errors"
	"net/http"
	"time"

	"likectl/pkg/client"
	"likectl/pkg/likes"
)

// The kinds of errors, for [errors.Is]. Only ErrUncertain means that a write may have been applied.
var (
	// ErrInvalid means that the request was refused as it is, so that repeating it does not help.
	ErrInvalid = likes.ErrInvalid
	// ErrUnauthorized means that a secret, token or signature is wrong, or that a proxy denies access.
	ErrUnauthorized = errors.New("unauthorized")
	// ErrNotFound means that the item does not exist, or that the user may not see it.
	ErrNotFound = likes.ErrNotFound
	// ErrHidden means that the viewer may see the item, but not its likers.
	ErrHidden = client.ErrHidden
	// ErrErased means that the user was erased.
	ErrErased = likes.ErrErased
	// ErrCursorExpired means that a reader of [Client.Changes] has missed changes.
	ErrCursorExpired = errors.New("cursor expired")
	// ErrUnavailable means that the service is down, overloaded or limiting the rate. Try again later.
	ErrUnavailable = likes.ErrUnavailable
	// ErrUncertain means that the outcome of a write is unknown.
	ErrUncertain = likes.ErrUncertain
)

var errNoUser = likes.Errorf(ErrInvalid, "the user id is empty; nothing was sent")

// Error is an error response, for [errors.As]. It has the HTTP status, the API's error code and the suggested retry delay.
type Error = client.Error

// classify gives an error the kind that this package documents.
func classify(err error) error {
	switch e, ok := errors.AsType[*Error](err); {
	case !ok:
	case e.Status == http.StatusUnauthorized, e.Status == http.StatusForbidden && e.Code == "":
		return likes.Errorf(ErrUnauthorized, "%w", err)
	case e.Code == "cursor_expired":
		return likes.Errorf(ErrCursorExpired, "%w", err)
	case errors.Is(err, likes.ErrOverloaded), errors.Is(err, likes.ErrFenced):
		return likes.Errorf(ErrUnavailable, "%w", err)
	}
	return err
}

// itemError is the error of one item of a page.
type itemError struct {
	Code       string `json:"error"`
	Detail     string `json:"detail"`
	RetryAfter int    `json:"retry_after"`
}

func (e itemError) kind() error {
	switch e.Code {
	case "not_found":
		return ErrNotFound
	case "invalid", "refused":
		return ErrInvalid
	case "erased":
		return ErrErased
	default:
		return ErrUnavailable
	}
}

func (e itemError) of(item Item) error {
	return likes.Errorf(e.kind(), "%s %q: %s", item.Type, item.ID, e.Detail)
}

// ofWrite returns the error of one of several writes, or nil. Like that of a single write, it wraps an [Error].
func (e itemError) ofWrite(item Item) error {
	kind := e.kind()
	switch e.Code {
	case "":
		return nil
	case "uncertain", "timeout", "internal":
		kind = ErrUncertain
	}
	cause := &Error{Code: e.Code, Detail: e.Detail, RetryAfter: time.Duration(e.RetryAfter) * time.Second}
	return likes.Errorf(kind, "%s %q%w", item.Type, item.ID, cause) // its text begins with a colon
}
