package likes

import (
	"errors"
	"fmt"
)

// Error kinds, for use with errors.Is. The wrapping error has the details.
var (
	// ErrInvalid: the request is malformed; nothing was applied.
	ErrInvalid = errors.New("invalid")
	// ErrNotFound: the item does not exist, or is hidden from the caller.
	ErrNotFound = errors.New("not found")
	// ErrErased: the user has been erased, and all their writes are rejected.
	ErrErased = errors.New("erased")
	// ErrOverloaded: the request was shed under load; nothing was applied.
	ErrOverloaded = errors.New("overloaded")
	// ErrUnavailable: a store is down; nothing was applied.
	ErrUnavailable = errors.New("unavailable")
	// ErrUncertain: the operation may have been applied; repeating it is safe.
	ErrUncertain = errors.New("uncertain")
	// ErrFenced: the instance has lost its lease, or its epoch is outdated; nothing was applied.
	ErrFenced = errors.New("fenced")
	// ErrNotYet: the write identified by a version token is not visible on this instance yet.
	ErrNotYet = errors.New("not yet")
)

// ErasedError returns the error for a mutation by an erased user.
func ErasedError(user UserID) error {
	return Errorf(ErrErased, "user %d has been erased: nothing was applied, and all later writes for this user are refused", user)
}

// kindError attaches a kind, such as ErrInvalid, to an error without changing its message.
type kindError struct {
	kind error
	err  error
}

func (e *kindError) Error() string   { return e.err.Error() }
func (e *kindError) Unwrap() []error { return []error{e.kind, e.err} }

// Errorf is like fmt.Errorf, but the result also matches kind under errors.Is. The kind does not appear in the message.
func Errorf(kind error, format string, args ...any) error {
	return &kindError{kind: kind, err: fmt.Errorf(format, args...)}
}
