// Package breaker provides circuit breakers, and derives the degradation mode
// from them.
//
// Every call to a backend goes through its [Backend], a circuit breaker with the timeout and retries of a
// [Policy]. After several consecutive failures the backend counts as down, and calls fail immediately. Only probes
// test for recovery, so user requests never wait for a backend that is down.
//
// A [Monitor] runs the probes and selects one of five modes. It degrades
// immediately but recovers only after a stable period, so a flapping backend
// does not make the mode flap.
package breaker

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
)

// Settle is the default for [MonitorConfig.Settle].
const Settle = time.Second

// Spool describes the on-disk queue of operations that were accepted during an outage. Its methods must return
// quickly, because metrics and health checks call them.
type Spool interface {
	// Len returns the number of queued operations.
	Len() int
	// Oldest returns the age of the oldest operation, or 0 if there is none.
	Oldest() time.Duration
	// Full reports whether the spool has no room for another operation.
	Full() bool
}

// MonitorConfig configures a monitor. Spool and Observe are optional.
type MonitorConfig struct {
	// Settle is how long the backends must stay recovered before the mode improves.
	Settle time.Duration
	Spool  Spool
	// Observe is called for every mode change, in order. It must return quickly
	// and must not call Status.
	Observe func(ModeChange)
	Log     *slog.Logger
}

// ModeChange is a change of the mode.
type ModeChange struct {
	From, To Mode
	// Down lists the names of the backends that are down.
	Down []string
	// Lasted is the time spent in the previous mode.
	Lasted time.Duration
}

// Monitor tracks a process's backends and degradation mode. It is safe for concurrent use. A nil Monitor has no backends
// and is in full operation.
type Monitor struct {
	others atomic.Pointer[func() []BackendStatus] // see [Monitor.AlsoReport]

	cfg      MonitorConfig
	backends []*Backend
	stop     context.CancelFunc
	probes   sync.WaitGroup
	mode     atomic.Uint32

	mu      sync.Mutex
	since   time.Time
	spent   [modes + 1]time.Duration // time spent in each mode, up to the last mode change
	known   []*state                 // each backend's last logged state
	due     Mode                     // the mode to recover to after Settle, or 0
	waiting *time.Timer              // fires when Settle has passed; nil if no recovery is pending
	closed  bool
}

// StartMonitor probes all backends concurrently, then keeps probing until Close. An
// unreachable backend is marked as down. The only error is ErrInvalid, for a
// bad configuration.
func StartMonitor(ctx context.Context, cfg MonitorConfig, backends ...*Backend) (*Monitor, error) {
	if cfg.Settle <= 0 {
		return nil, likes.Errorf(likes.ErrInvalid, "settle %v, want more than 0", cfg.Settle)
	}
	now := time.Now()
	l := &Monitor{cfg: cfg, backends: backends, since: now, known: make([]*state, len(backends))}
	for i, b := range backends {
		if slices.ContainsFunc(backends[:i], func(o *Backend) bool { return o.Name() == b.Name() }) {
			return nil, likes.Errorf(likes.ErrInvalid, "two backends are called %q", b.Name())
		}
		l.known[i] = &state{since: now}
	}
	l.mode.Store(uint32(Full))
	for _, b := range backends {
		b.monitor.Store(l)
		l.probes.Go(func() { b.probe(ctx) })
	}
	l.probes.Wait()
	l.update() // account for failures seen before Start
	ctx, l.stop = context.WithCancel(context.WithoutCancel(ctx))
	for _, b := range backends {
		l.probes.Go(func() { b.watch(ctx) })
	}
	return l, nil
}

// watch probes until the context ends, with jitter so that instances do not all
// hit a recovering backend at once.
func (b *Backend) watch(ctx context.Context) {
	tick := b.cfg.Policy.outageProbeInterval()
	for n := 1; retry.Sleep(ctx, tick*3/4+rand.N(tick/2+1)) == nil; n++ {
		if n%outageSpeedup == 0 || !b.Up() {
			b.probe(ctx)
		}
	}
}

// Close stops the probes. It does not change the state of the circuit breakers.
func (m *Monitor) Close(context.Context) error {
	m.stop()
	m.mu.Lock()
	m.closed = true
	m.cancelRecovery()
	m.mu.Unlock()
	m.probes.Wait()
	return nil
}

// Mode returns the mode. It costs one atomic load.
func (m *Monitor) Mode() Mode {
	if m == nil {
		return Full
	}
	return Mode(m.mode.Load()) //nolint:gosec // a mode is between 1 and 5
}

// update logs backend changes and recomputes the mode.
func (m *Monitor) update() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.closed {
		m.logChanges()
		m.move(m.wanted())
	}
}

// logChanges logs the backends that went down or recovered.
func (m *Monitor) logChanges() {
	for i, b := range m.backends {
		was, is := m.known[i], b.state.Load()
		m.known[i] = is
		switch {
		case is.err != nil && was.err == nil:
			m.cfg.Log.Warn("backend is down", "backend", b.Name(), "means", b.means(), "error", is.cause)
		case is.err == nil && was.err != nil:
			m.cfg.Log.Info("backend is up again", "backend", b.Name(), "away", is.since.Sub(was.since))
		}
	}
}

// wanted computes the mode from the states of the backends. A role is up if all its backends are up, with two
// exceptions. For the Replica role, one backend is enough. If only some backends of a partitioned role are down,
// the mode degrades only to ReadOnly.
func (m *Monitor) wanted() Mode {
	var away, up, partAway, partUp Role
	for i, b := range m.backends {
		switch isAway := m.known[i].err != nil; {
		case b.cfg.Part && isAway:
			partAway |= b.cfg.Role
		case b.cfg.Part:
			partUp |= b.cfg.Role
		case isAway:
			away |= b.cfg.Role
		default:
			up |= b.cfg.Role
		}
	}
	away, up = away|partAway&^partUp, up|partUp
	away &^= up & Replica
	mode := modeOf(away, up&^away)
	if partAway&partUp != 0 {
		mode = max(mode, ReadOnly)
	}
	return mode
}

// move switches to a worse mode immediately. It switches to a better mode only after MonitorConfig.Settle has passed.
func (m *Monitor) move(to Mode) {
	switch now := m.Mode(); {
	case to > now:
		m.cancelRecovery()
		m.setMode(to)
	case to == now:
		m.cancelRecovery()
	case m.waiting == nil:
		m.due = to
		var t *time.Timer
		t = time.AfterFunc(m.cfg.Settle, func() {
			m.mu.Lock()
			defer m.mu.Unlock()
			if m.waiting == t { // otherwise the timer was cancelled after it fired
				due := m.due
				m.cancelRecovery()
				m.setMode(due)
				m.move(m.wanted())
			}
		})
		m.waiting = t
	default:
		m.due = max(m.due, to)
	}
}

func (m *Monitor) cancelRecovery() {
	if m.waiting != nil {
		m.waiting.Stop()
	}
	m.waiting, m.due = nil, 0
}

func (m *Monitor) setMode(to Mode) {
	now := time.Now()
	c := ModeChange{From: m.Mode(), To: to, Lasted: now.Sub(m.since)}
	for i, b := range m.backends {
		if m.known[i].err != nil {
			c.Down = append(c.Down, b.Name())
		}
	}
	m.spent[c.From] += c.Lasted
	m.since = now
	m.mode.Store(uint32(to))
	say := m.cfg.Log.Info
	if to > c.From {
		say = m.cfg.Log.Warn
	}
	say("mode changed", "from", int(c.From), "to", int(to), "away", c.Down, "lasted", c.Lasted)
	if m.cfg.Observe != nil {
		m.cfg.Observe(c)
	}
}
