// Package trigger is empty without the build tag killpoints. With it, LIKECTL_TEST_KILL=NAME:N makes the process send
// itself SIGKILL when it reaches the kill point NAME for the Nth time.
//
// Only main packages import it, so that the tag recompiles nothing else.
package trigger
