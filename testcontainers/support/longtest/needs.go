package longtest

import (
	"os"
	"os/exec"
	"testing"
)

// MayLack reports whether tests may skip what this machine cannot run. In CI they fail instead, so that no check is lost.
func MayLack() bool { return os.Getenv("CI") == "" }

// Lacks ends a test that needs something which this machine does not have.
func Lacks(tb testing.TB, what string) {
	tb.Helper()
	if MayLack() {
		tb.Skip("needs " + what)
	}
	tb.Fatalf("needs %s; with CI set, that is a failure", what)
}

// Program returns the path of a program that the test needs.
func Program(tb testing.TB, name string) string {
	tb.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		Lacks(tb, name)
	}
	return path
}
