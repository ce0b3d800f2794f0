package tiertest

import (
	"testing"

	"likectl/testcontainers/support/fleet"
)

// Server is a `likectl serve` process.
type Server = fleet.Server

// Likectl is short for [fleet.Program.Run].
func Likectl(tb testing.TB, bin string, env []string, args ...string) string {
	tb.Helper()
	return fleet.Program{Bin: bin, Env: env}.Run(tb, args...)
}

// StartServer is short for [fleet.Program.Serve].
func StartServer(tb testing.TB, bin string, env []string, args ...string) *Server {
	tb.Helper()
	return fleet.Program{Bin: bin, Env: env}.Serve(tb, args...)
}
