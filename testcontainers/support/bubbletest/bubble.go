// Package bubbletest runs tests in testing/synctest bubbles, where time is virtual.
//
// Under the race detector it sets GOMAXPROCS to 1. A bubble's timers share one detector context, and firing two in
// parallel crashes the detector (Go 1.26.8; (*timer).unlockAndRun in runtime/time.go). The detector tracks
// happens-before order, so it finds the same races on one processor.
package bubbletest

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

// Run runs the test in a bubble, and returns when every goroutine of it has ended.
func Run(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	if RaceEnabled {
		processors.one()
		defer processors.all()
	}
	synctest.Test(t, test)
}

// processors counts the running bubbles, so that the last one restores GOMAXPROCS.
var processors shared

type shared struct {
	mu      sync.Mutex
	bubbles int
	before  int
}

func (s *shared) one() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bubbles++; s.bubbles == 1 {
		s.before = runtime.GOMAXPROCS(1)
	}
}

func (s *shared) all() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bubbles--; s.bubbles == 0 {
		runtime.GOMAXPROCS(s.before)
	}
}
