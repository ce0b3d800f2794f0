package tier3

import "sync"

// gate counts running calls, so that shutdown can wait for them.
type gate struct {
	mu   sync.Mutex
	n    int
	shut bool
	idle chan struct{} // closed when the last call ends after shutdown began
}

func newGate() gate { return gate{idle: make(chan struct{})} }

// enter reports whether a call may start. If so, the caller must call leave.
func (g *gate) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.shut {
		return false
	}
	g.n++
	return true
}

func (g *gate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.n--; g.shut && g.n == 0 {
		close(g.idle)
	}
}

// close rejects new calls. It is idempotent.
func (g *gate) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.shut && g.n == 0 {
		close(g.idle)
	}
	g.shut = true
}
