package logtier

import "sync"

// gate counts calls under way, so that an instance ends after them.
type gate struct {
	mu   sync.Mutex
	n    int
	shut bool
	idle chan struct{} // closed when it is shut and nobody is inside
}

func newGate() gate { return gate{idle: make(chan struct{})} }

// enter says whether a call may begin; then it must leave.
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
