package journal

import (
	"bytes"
	"sort"
	"sync"
	"time"
)

// Position is a state of a database, and means the same to every process. Its first 8 bytes name a run of the server.
// Within a run, a position includes every commit of the positions that sort before it.
type Position [24]byte

func (p Position) sameRun(q Position) bool { return bytes.Equal(p[:8], q[:8]) }
func (p Position) after(q Position) bool   { return bytes.Compare(p[:], q[:]) > 0 }

// History remembers a process's polls of one database for [MaxAge]. It dates what other processes have read, without
// comparing clocks. It is safe for concurrent use.
type History struct {
	mu    sync.RWMutex
	polls []poll // of one run, by position
}

type poll struct {
	Position
	began time.Time
}

// Add records that a poll, which began at the given time, has found the database at p.
func (h *History) Add(p Position, began time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for len(h.polls) > 0 && (!h.polls[0].sameRun(p) || began.Sub(h.polls[0].began) > MaxAge) {
		h.polls = h.polls[1:]
	}
	if len(h.polls) == 0 || !h.polls[len(h.polls)-1].after(p) { // two readers may overtake each other
		h.polls = append(h.polls, poll{p, began})
	}
}

// Last returns a position that every later read includes. Before the first poll it returns one that no process can date.
func (h *History) Last() Position {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if len(h.polls) == 0 {
		return Position{}
	}
	return h.polls[len(h.polls)-1].Position
}

// Stamp returns f's stamp for rows that include position p: the start of the last poll that saw no more than p. The
// follower learns of every change that the rows lack after that time. Stamp returns false if there is no such poll.
func (h *History) Stamp(f *Follower, p Position) (Stamp, bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	n := sort.Search(len(h.polls), func(i int) bool { return h.polls[i].after(p) })
	if n == 0 || !h.polls[n-1].sameRun(p) {
		return Stamp{}, false
	}
	at := h.polls[n-1].began.Sub(f.start)
	return Stamp{uint64(max(at, 0)), at}, at >= 0
}
