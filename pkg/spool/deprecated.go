package spool

// Bytes returns the size of all queued and rejected entries, including row
// overhead.
//
// Deprecated: use [View.Status].
func (s *Spool) Bytes() int64 {
	s.state.mu.Lock()
	defer s.state.mu.Unlock()
	return s.state.bytes
}
