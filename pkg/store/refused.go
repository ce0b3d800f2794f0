package store

import (
	"errors"

	"likectl/pkg/likes"
)

// ErrRefused marks an ErrInvalid that comes from a backend and not from checking a request.
// Its message names servers and their error codes, so it is for logs and not for clients.
var ErrRefused = errors.New("refused by the store")

// Refusedf returns an error that is both ErrRefused and ErrInvalid: repeating will not help.
func Refusedf(format string, args ...any) error {
	return likes.Errorf(ErrRefused, "%w", likes.Errorf(likes.ErrInvalid, format, args...))
}
