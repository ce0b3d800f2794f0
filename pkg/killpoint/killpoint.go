// Package killpoint marks the places where crash tests kill the process.
// Without the killpoints build tag, the marks compile to nothing.
//
// With the tag, LIKECTL_TEST_KILL=NAME:N kills the process, like kill -9, the
// Nth time it reaches that mark.
package killpoint
