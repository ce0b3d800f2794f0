package likes

import (
	"errors"
	"fmt"
)

// Error kinds, for use with errors.Is. The wrapping error has the details.
var (
	// ErrInvalid: the request is malformed; nothing was applied.
	ErrInvalid = errors.New("invalid")
	// ErrNotFound: the item does not exist or must look as if it did not.
	ErrNotFound = errors.New("not found")
	// ErrErased: the user has been erased, and all their writes are rejected.
	ErrErased = errors.New("erased")
	// ErrOverloaded: the request was shed under load; nothing was applied.
	ErrOverloaded = errors.New("overloaded")
	// ErrUnavailable: a store is down; nothing was applied.
	ErrUnavailable = errors.New("unavailable")
	// ErrUncertain: the operation may have been applied; repeating it is safe.
	ErrUncertain = errors.New("uncertain")
	// ErrFenced: the instance's lease or epoch has passed; nothing was applied.
	ErrFenced = errors.New("fenced")
	// ErrNotYet: the state that a version token names is not readable here yet.
	ErrNotYet = errors.New("not yet")
)

// ErasedError returns the error for a mutation by an erased user.
func ErasedError(user UserID) error {
	return Errorf(ErrErased, "user %d has been erased: nothing was applied, and all later writes for this user are refused", user)
}

// kindError is a message with the kind that programs test for.
type kindError struct {
	kind error
	err  error
}

func (e *kindError) Error() string   { return e.err.Error() }
func (e *kindError) Unwrap() []error { return []error{e.kind, e.err} }

// Errorf returns an error that matches kind, without adding the kind to its message. %w wraps a cause, as in
// fmt.Errorf.
func Errorf(kind error, format string, args ...any) error {
	return &kindError{kind: kind, err: fmt.Errorf(format, args...)}
}
