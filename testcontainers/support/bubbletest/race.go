//go:build race

package bubbletest

// RaceEnabled reports whether the race detector is on. Tests may then use fewer iterations.
const RaceEnabled = true
