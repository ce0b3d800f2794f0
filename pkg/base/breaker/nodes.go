package breaker

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// This file tracks which nodes of a clustered backend are down, so that calls to them fail at once while the others
// go on. Only health probes change that state, so no request waits to find out whether a node is back.

// verdictLasts ends the refusals if the probes stop.
const verdictLasts = 5 * time.Second

// ErrOneNode marks the failure of one node among several. It says nothing about the health of the others.
var ErrOneNode = errors.New("one node has failed")

// ErrNodeDown is the cause of a call that was not sent.
var ErrNodeDown = BlameNode(errors.New("the node does not answer health probes"))

// BlameNode marks an error as [ErrOneNode], and keeps its message.
func BlameNode(err error) error { return blamed{err} }

type blamed struct{ error }

func (b blamed) Unwrap() []error { return []error{b.error, ErrOneNode} }

// Nodes holds the results of the last probes. Its zero value has no node down, and it is safe for concurrent use.
type Nodes struct {
	mu sync.Mutex
	// failed and allFailed describe the last probe.
	failed    map[string]error
	allFailed bool
	verdict   atomic.Pointer[verdict]
}

type verdict struct {
	at   time.Time
	down map[string]time.Time
}

// Down returns the nodes that are down, and since when. The caller must not modify the map.
func (h *Nodes) Down() map[string]time.Time {
	v := h.verdict.Load()
	if v == nil || len(v.down) == 0 || time.Since(v.at) > verdictLasts {
		return nil
	}
	return v.down
}

// IsDown reports whether calls to a node should fail at once.
func (h *Nodes) IsDown(node string) bool {
	_, down := h.Down()[node]
	return down
}

// Record takes the nodes that failed a probe which others answered. A node is down after two such probes in a row.
func (h *Nodes) Record(ctx context.Context, log *slog.Logger, failed map[string]error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before := h.Down()
	now := verdict{at: time.Now(), down: map[string]time.Time{}}
	for node, err := range failed {
		if h.failed[node] == nil {
			continue
		}
		now.down[node] = cmp.Or(before[node], now.at)
		if before[node].IsZero() {
			log.WarnContext(ctx, "a node is down; the others go on", "node", node, "error", err)
		}
	}
	for node, since := range before {
		if failed[node] == nil {
			log.InfoContext(ctx, "a node is up again, or replaced", "node", node, "away", now.at.Sub(since))
		}
	}
	h.failed = failed
	h.allFailed = false
	h.verdict.Store(&now)
}

// Forget is for a probe that no node passed. The backend's circuit breaker then takes over.
func (h *Nodes) Forget() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failed = nil
	h.allFailed = true
	h.verdict.Store(nil)
}

// Suspicious reports whether any node failed the last probe.
func (h *Nodes) Suspicious() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.allFailed || len(h.failed) > 0
}
