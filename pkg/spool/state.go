package spool

import (
	"fmt"
	"sync"
	"time"

	"likectl/pkg/datadir"
	"likectl/pkg/likes"
)

// state is what is known of the entries without asking the file.
type state struct {
	mu sync.Mutex
	// entries wait, aside have been moved aside; bytes is of both.
	entries, aside int
	bytes          int64
	// last is the greatest id ever given in this process: an id names one entry
	// for as long as somebody may still speak of it.
	last int64
	// oldest is when the first entry was spooled.
	oldest time.Time
	latest map[likes.Edge]pending
}

// pending is what an edge will be once its entries are applied, and the id of the
// entry that says so.
type pending struct {
	id       int64
	register likes.Register
}

// room is what the bounds leave.
type room struct {
	entries int
	bytes   int64
}

// take takes a request's place if there is enough.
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

// fewBytes is what an encoded like takes with the clocks of today.
const fewBytes = 32

// size is what an entry counts towards MaxBytes.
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

// append takes in what has been committed with ids from first on.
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

// put adds one entry. The lock is held.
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

// left says that an entry is no longer in the queue: it has been applied, or
// moved aside. An edge whose newest entry is gone has none: what is left of it is
// older than what has been applied.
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

// deleted takes out what was deleted. The lock is held.
func (s *state) deleted(d deletion) {
	s.entries, s.aside, s.bytes, s.oldest = s.entries-d.entries, s.aside-d.aside, s.bytes-d.bytes, d.oldest
}

// Full says whether there is no room for one more operation, by the limits or on the disk.
func (s *Spool) Full() bool {
	r := s.state.room(s.cfg)
	return r.entries < 1 || r.bytes < fewBytes+rowBytes || s.diskFails()
}

const (
	// minFree is less than a few transactions need.
	minFree = 64 << 10
	// retryDisk is how long a failed write counts. An instance that is not ready gets no
	// requests, so no later write would show that the disk is well again.
	retryDisk = 10 * time.Second
)

func (s *Spool) diskFails() bool {
	if failed := s.failed.Load(); failed != nil && time.Since(*failed) < retryDisk {
		return true
	}
	free, err := datadir.Free(s.path)
	return err == nil && free < minFree
}

// Len returns how many entries wait.
func (s *Spool) Len() int {
	s.state.mu.Lock()
	defer s.state.mu.Unlock()
	return s.state.entries
}

// Aside returns how many entries have been moved aside.
func (s *Spool) Aside() int {
	s.state.mu.Lock()
	defer s.state.mu.Unlock()
	return s.state.aside
}

// Bytes returns what counts towards Config.MaxBytes: entries as they are
// encoded and what a row takes beside, those moved aside included.
func (s *Spool) Bytes() int64 {
	s.state.mu.Lock()
	defer s.state.mu.Unlock()
	return s.state.bytes
}

// Oldest returns for how long the first entry has waited, 0 if none does.
func (s *Spool) Oldest() time.Duration {
	s.state.mu.Lock()
	defer s.state.mu.Unlock()
	if s.state.entries == 0 {
		return 0
	}
	return max(0, time.Since(s.state.oldest))
}

// Latest returns the newest spooled operation of an edge, by its clock. It is
// what the edge will be, unless something newer is known of it elsewhere: compare
// the clocks ([likes.Register.Replay]).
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
