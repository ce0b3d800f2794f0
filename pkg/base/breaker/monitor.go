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

// MonitorConfig configures a ladder. Spool and Observe are optional.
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
	// Away lists the names of the backends that are down.
	Away []string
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
		b.ladder.Store(l)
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
func (l *Monitor) Close(context.Context) error {
	l.stop()
	l.mu.Lock()
	l.closed = true
	l.cancelRecovery()
	l.mu.Unlock()
	l.probes.Wait()
	return nil
}

// Mode returns the mode. It costs one atomic load.
func (l *Monitor) Mode() Mode {
	if l == nil {
		return Full
	}
	return Mode(l.mode.Load()) //nolint:gosec // a mode is between 1 and 5
}

// update logs backend changes and recomputes the mode.
func (l *Monitor) update() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.logChanges()
		l.move(l.wanted())
	}
}

// logChanges logs the backends that went down or recovered.
func (l *Monitor) logChanges() {
	for i, b := range l.backends {
		was, is := l.known[i], b.state.Load()
		l.known[i] = is
		switch {
		case is.err != nil && was.err == nil:
			l.cfg.Log.Warn("backend is down", "backend", b.Name(), "means", b.means(), "error", is.cause)
		case is.err == nil && was.err != nil:
			l.cfg.Log.Info("backend is up again", "backend", b.Name(), "away", is.since.Sub(was.since))
		}
	}
}

// wanted computes the mode from the states of the backends. A role is up if all its backends are up, with two
// exceptions. For the Replica role, one backend is enough. If only some backends of a partitioned role are down,
// the mode degrades only to ReadOnly.
func (l *Monitor) wanted() Mode {
	var away, up, partAway, partUp Role
	for i, b := range l.backends {
		switch isAway := l.known[i].err != nil; {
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
func (l *Monitor) move(to Mode) {
	switch now := l.Mode(); {
	case to > now:
		l.cancelRecovery()
		l.setMode(to)
	case to == now:
		l.cancelRecovery()
	case l.waiting == nil:
		l.due = to
		var t *time.Timer
		t = time.AfterFunc(l.cfg.Settle, func() {
			l.mu.Lock()
			defer l.mu.Unlock()
			if l.waiting == t { // otherwise the timer was cancelled after it fired
				due := l.due
				l.cancelRecovery()
				l.setMode(due)
				l.move(l.wanted())
			}
		})
		l.waiting = t
	default:
		l.due = max(l.due, to)
	}
}

func (l *Monitor) cancelRecovery() {
	if l.waiting != nil {
		l.waiting.Stop()
	}
	l.waiting, l.due = nil, 0
}

func (l *Monitor) setMode(to Mode) {
	now := time.Now()
	c := ModeChange{From: l.Mode(), To: to, Lasted: now.Sub(l.since)}
	for i, b := range l.backends {
		if l.known[i].err != nil {
			c.Away = append(c.Away, b.Name())
		}
	}
	l.spent[c.From] += c.Lasted
	l.since = now
	l.mode.Store(uint32(to))
	say := l.cfg.Log.Info
	if to > c.From {
		say = l.cfg.Log.Warn
	}
	say("mode changed", "from", int(c.From), "to", int(to), "away", c.Away, "lasted", c.Lasted)
	if l.cfg.Observe != nil {
		l.cfg.Observe(c)
	}
}
