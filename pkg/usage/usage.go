// Package usage reports mistakes in flags, configuration or input. Such an error is exit code 2 in a
// command, and status 400 on the admin listener.
package usage

import (
	"errors"
	"strings"

	"likectl/pkg/likes"
)

// markedError is a [likes.ErrInvalid] that changed nothing.
type markedError struct{ error }

func (e markedError) Unwrap() error { return e.error }
func (markedError) ExitCode() int   { return ExitCode }

// ExitCode is the exit code of a usage error.
const ExitCode = 2

// Errorf returns a usage error.
func Errorf(format string, args ...any) error {
	return markedError{likes.Errorf(likes.ErrInvalid, format, args...)}
}

// Mark turns a [likes.ErrInvalid] into a usage error, and returns other errors unchanged.
func Mark(err error) error {
	if errors.Is(err, likes.ErrInvalid) {
		return markedError{err}
	}
	return err
}

// Quoted returns any text in a shell's single quotes.
func Quoted(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
