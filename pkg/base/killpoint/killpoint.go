// Package killpoint marks the points where crash tests kill the process. Without the killpoints build tag, calls
// to [Here] compile to nothing.
//
// With the tag, LIKECTL_TEST_KILL=NAME:N makes the process send itself SIGKILL when it reaches the point NAME for
// the Nth time.
package killpoint
