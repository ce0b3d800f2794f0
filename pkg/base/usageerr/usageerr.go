// Package usageerr reports mistakes in flags, configuration or input. After such an error, a command exits with code 2,
// and the admin listener responds with status 400.
package usageerr

import (
	"errors"
	"strings"

	"likectl/pkg/likes"
)

// markedError wraps a [likes.ErrInvalid] to mark it as a usage error. The failed operation has changed nothing.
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

// Quoted puts text in single quotes, escaped so that a shell reads it as one literal word.
func Quoted(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
