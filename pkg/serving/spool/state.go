package spool

import (
	"fmt"
	"sync"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store/datadir"
)

// state is an in-memory summary of the entries.
type state struct {
	mu sync.Mutex
	// entries is the number of queued entries, and aside is the number of rejected
	// ones. bytes is the size of both.
	entries, aside int
	bytes          int64
	// last is the highest id assigned by this process. Ids are not reused,
	// because callers may still refer to them.
	last int64
	// oldest is when the oldest queued entry was spooled.
	oldest time.Time
	latest map[likes.Edge]pending
}

// pending holds the state that an edge will have once its queued entries are applied. The id identifies the entry
// with the highest timestamp.
type pending struct {
	id       int64
	register likes.Register
}

// room is the remaining capacity.
type room struct {
	entries int
	bytes   int64
}

// take reserves room for a request, and reports whether it fits.
func (r *room) take(q request) bool {
	bytes := int64(0)
	for _, d := range q.data {
		bytes += size(d)
	}
	if len(q.data) > r.entries || bytes > r.bytes {
		return false
	}
	r.entries, r.bytes = r.entries-len(q.data), r.bytes-bytes
	return true
}

// typicalBytes is the typical size of an encoded like.
const typicalBytes = 32

// size returns an entry's contribution to MaxBytes.
func size(data []byte) int64 { return int64(len(data)) + rowBytes }

func (s *state) room(c Config) room {
	s.mu.Lock()
	defer s.mu.Unlock()
	return room{c.MaxEntries - s.entries - s.aside, c.MaxBytes - s.bytes}
}

func (s *state) describe() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fmt.Sprintf("%d operations and %d rejected ones, in %d bytes", s.entries, s.aside, s.bytes)
}

func (s *state) nextID() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last + 1
}

// append adds newly committed entries to the summary. Their ids are consecutive, starting with the given id.
func (s *state) append(first int64, rs []request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = first - 1
	for _, r := range rs {
		for i, m := range r.ms {
			s.put(s.last+1, r.at, size(r.data[i]), m)
		}
	}
}

// put adds one entry to the summary. The caller must have exclusive access to s.
func (s *state) put(id int64, at time.Time, bytes int64, m likes.Mutation) {
	if s.entries == 0 {
		s.oldest = at
	}
	s.entries, s.bytes, s.last = s.entries+1, s.bytes+bytes, max(s.last, id)
	if m.Op == likes.Add {
		return
	}
	if s.latest == nil {
		s.latest = make(map[likes.Edge]pending)
	}
	if r, newer := s.latest[m.Edge].register.Replay(m.Op == likes.Set, m.Fixed, m.LikedAt); newer {
		s.latest[m.Edge] = pending{id, r}
	}
}

// left updates the summary after an entry was applied or rejected. If it was the newest entry of its edge, the
// edge is removed from s.latest, because any remaining entries of that edge are older.
func (s *state) left(e Entry, aside bool) {
	s.entries--
	if aside {
		s.aside++
	} else {
		s.bytes -= e.bytes
	}
	if s.latest[e.Mutation.Edge].id == e.ID {
		delete(s.latest, e.Mutation.Edge)
	}
}

// deleted updates the summary after a deletion. The caller holds the lock.
func (s *state) deleted(d deletion) {
	s.entries, s.aside, s.bytes, s.oldest = s.entries-d.entries, s.aside-d.aside, s.bytes-d.bytes, d.oldest
}

// Full reports whether the spool cannot take another operation, because it has reached a limit or the disk is full
// or failing.
func (s *Spool) Full() bool {
	r := s.state.room(s.cfg)
	return r.entries < 1 || r.bytes < typicalBytes+rowBytes || s.diskFails()
}

const (
	// minFree is the free disk space below which the spool counts as full.
	minFree = 64 << 10
	// retryDisk is how long the spool counts as full after a failed write. A full spool can fail the readiness
	// check, which stops all traffic to the instance. No write would then show that the disk has recovered, so this
	// state must expire by itself.
	retryDisk = 10 * time.Second
)

func (s *Spool) diskFails() bool {
	if failed := s.failed.Load(); failed != nil && time.Since(*failed) < retryDisk {
		return true
	}
	free, err := datadir.Free(s.path)
	return err == nil && free < minFree
}

// Len returns the number of queued entries.
func (s *Spool) Len() int {
	s.state.mu.Lock()
	defer s.state.mu.Unlock()
	return s.state.entries
}

// Aside returns the number of rejected entries.
func (s *Spool) Aside() int {
	s.state.mu.Lock()
	defer s.state.mu.Unlock()
	return s.state.aside
}

// Oldest returns the age of the oldest queued entry, or 0 if there is none.
func (s *Spool) Oldest() time.Duration {
	s.state.mu.Lock()
	defer s.state.mu.Unlock()
	if s.state.entries == 0 {
		return 0
	}
	return max(0, time.Since(s.state.oldest))
}

// Latest returns the edge's spooled operation with the highest clock. The store
// may have a newer one, so compare them with [likes.Register.Replay].
func (s *Spool) Latest(e likes.Edge) (likes.Mutation, bool) {
	s.state.mu.Lock()
	defer s.state.mu.Unlock()
	p, ok := s.state.latest[e]
	if !ok {
		return likes.Mutation{}, false
	}
	m := likes.Mutation{Op: likes.Clear, Edge: e, Fixed: p.register.Clock, LikedAt: p.register.LikedAt}
	if p.register.Liked {
		m.Op = likes.Set
	}
	return m, true
}
