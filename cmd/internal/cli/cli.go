// Package cli holds what every command shares: the flags that name a service, loading the configuration, the logger,
// output and exit codes.
package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// The exit codes of likectl, documented by `likectl help exit-codes`.
const (
	OK          = 0   // success
	Failure     = 1   // a store, file or server failed
	Usage       = 2   // flags, arguments or configuration are wrong; nothing was changed
	Threshold   = 3   // a measured value missed a limit, such as one set with --expect
	Difference  = 4   // a verification found a difference
	Interrupted = 130 // stopped by a signal
)

// codeError carries the exit code of a failed command.
type codeError struct {
	code int
	err  error
}

func (e *codeError) Error() string { return e.err.Error() }
func (e *codeError) ExitCode() int { return e.code }
func (e *codeError) Unwrap() error { return e.err }

// WithCode returns err with the exit code that the process ends with.
func WithCode(code int, err error) error { return &codeError{code: code, err: err} }

// Usagef returns an error that ends the process with [Usage].
func Usagef(format string, args ...any) error {
	return WithCode(Usage, fmt.Errorf(format, args...))
}

// Unchanged prefixes err with "nothing was changed", unless err already says so.
func Unchanged(err error) error {
	const text = "nothing was changed"
	if strings.Contains(err.Error(), text) {
		return err
	}
	return fmt.Errorf(text+": %w", err)
}

// Reported marks an error that the command has already printed, so that main does not repeat it.
func Reported(err error) error { return &reportedError{err} }

// IsReported reports whether an error was marked by [Reported].
func IsReported(err error) bool {
	var e *reportedError
	return errors.As(err, &e)
}

type reportedError struct{ err error }

func (e *reportedError) Error() string { return e.err.Error() }
func (e *reportedError) Unwrap() error { return e.err }

// CodeOf returns the exit code for a command's error. It returns [OK] if err is nil, and [Failure] if err carries no
// exit code.
func CodeOf(err error) int {
	if err == nil {
		return OK
	}
	var e interface{ ExitCode() int }
	if errors.As(err, &e) {
		return e.ExitCode()
	}
	return Failure
}

// Output is an output format, as selected with --output.
type Output string

// The output formats.
const (
	Table Output = "table"
	JSON  Output = "json"
)

// String returns the name of the format.
func (o *Output) String() string { return string(*o) }

// Set parses the name of a format.
func (o *Output) Set(s string) error {
	switch Output(s) {
	case Table, JSON:
		*o = Output(s)
		return nil
	default:
		return errors.New("want table or json")
	}
}

// Type returns the placeholder for the flag's value in help texts.
func (o *Output) Type() string { return "table|json" }

// OutputFlag adds the --output flag to cmd, with shell completion.
func OutputFlag(cmd *cobra.Command, o *Output) {
	*o = Table
	cmd.Flags().VarP(o, "output", "o", "output format")
	cobra.CheckErr(cmd.RegisterFlagCompletionFunc("output",
		cobra.FixedCompletions([]string{string(Table), string(JSON)}, cobra.ShellCompDirectiveNoFileComp)))
}
