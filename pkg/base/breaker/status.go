package breaker

import (
	"maps"
	"slices"
	"time"
)

// Status is a snapshot of the degradation mode, the backends and the spool.
type Status struct {
	Mode  Mode
	Since time.Time // when the mode began
	// Spent is the total time spent in each mode, indexed by Mode.
	Spent [modes + 1]time.Duration
	// Backends has each backend, and then each node that is down while the rest of its backend is up.
	Backends []BackendStatus
	// Spooled is the number of operations in the spool. Oldest is the age of the oldest operation.
	Spooled int
	Oldest  time.Duration
	// Full means that the spool has no room. Writes are then rejected in every degraded mode.
	Full bool

	// brokerDown means that some writes need the spool, whatever the mode.
	brokerDown bool
}

// BackendStatus is a snapshot of one backend.
type BackendStatus struct {
	Name  string
	Up    bool
	Since time.Time // when Up last changed
	// Means describes the outage's effect on the data. It is empty while the
	// backend is up.
	Means string
	Vital bool
	// Opened counts how often the circuit breaker has opened.
	Opened uint64
}

// AlsoReport adds dependencies to the status that have no circuit breaker, and no effect on the mode.
func (m *Monitor) AlsoReport(others func() []BackendStatus) {
	if m != nil {
		m.others.Store(&others)
	}
}

// Status returns the present state.
func (m *Monitor) Status() Status {
	if m == nil {
		return Status{Mode: Full}
	}

	m.mu.Lock()
	s := Status{Mode: m.Mode(), Since: m.since, Spent: m.spent, Backends: make([]BackendStatus, len(m.backends))}
	m.mu.Unlock()
	s.Spent[s.Mode] += time.Since(s.Since)

	for i, b := range m.backends {
		state := b.state.Load()
		s.Backends[i] = BackendStatus{Name: b.cfg.Name, Up: state.err == nil, Since: state.since, Vital: b.cfg.Vital, Opened: b.opened.Load()}
		if state.err != nil {
			s.Backends[i].Means = b.means()
		}
	}
	for _, b := range m.backends {
		down := b.nodesDown()
		s.Backends = append(s.Backends, down...)
		if b.cfg.Role == Log && len(down) > 0 {
			s.brokerDown = true
		}
	}
	if others := m.others.Load(); others != nil {
		s.Backends = append(s.Backends, (*others)()...)
	}

	if m.cfg.Spool != nil {
		s.Spooled, s.Oldest = m.cfg.Spool.Len(), m.cfg.Spool.Oldest()
		s.Full = m.cfg.Spool.Full()
	}
	return s
}

func (b *Backend) nodesDown() []BackendStatus {
	if b.cfg.NodesDown == nil || !b.Up() {
		return nil
	}
	down := b.cfg.NodesDown()
	failed := make([]BackendStatus, 0, len(down))
	for _, node := range slices.Sorted(maps.Keys(down)) {
		failed = append(failed, BackendStatus{Name: b.cfg.Name + "-" + node, Since: down[node], Means: b.cfg.NodeMeans, Opened: 1})
	}
	return failed
}

// means describes the current effect of the backend's outage.
func (b *Backend) means() string {
	if b.cfg.Instead != nil {
		if text := b.cfg.Instead(); text != "" {
			return text
		}
	}
	return b.cfg.Means
}

// SpoolName identifies the spool in the arguments of [Status.Ready].
const SpoolName = "spool"

// Ready reports whether the instance should receive traffic. All vital backends must be up. While writes need the spool, the
// spool must also have room, so that the load balancer moves writes to an instance that can accept them. The
// arguments name backends, or [SpoolName], to leave out of the check.
func (s Status) Ready(except ...string) bool {
	spooling := s.Mode != Full || s.brokerDown
	if s.Full && spooling && !slices.Contains(except, SpoolName) {
		return false
	}
	return !slices.ContainsFunc(s.Backends, func(b BackendStatus) bool {
		return b.Vital && !b.Up && !slices.Contains(except, b.Name)
	})
}
