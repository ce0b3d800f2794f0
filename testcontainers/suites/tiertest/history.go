package tiertest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"likectl/pkg/likes"
)

// Kind is what a recorded call did.
type Kind string

// The recorded calls.
const (
	KindLike   Kind = "like"
	KindUnlike Kind = "unlike"
	KindHas    Kind = "has"
	KindCount  Kind = "count"
)

// open is the return time of a call that may still take effect.
const open = math.MaxInt64

// Event is one call and its answer. Reads that failed are not events.
type Event struct {
	Client int `json:"client"`
	Kind   Kind
	// Edge is the edge; for a count its user is 0.
	Edge likes.Edge
	// Call and Return are nanoseconds since the history began. The effect of a
	// write is between them, both included.
	Call, Return int64
	// Uncertain: the write may have taken effect, once, between Call and Return.
	Uncertain bool `json:",omitempty"`
	// Accepted: the write was acknowledged as durable and to be applied later; it
	// takes effect by the next barrier, or never if a later one overrules it.
	Accepted bool `json:",omitempty"`
	// Stale: the answer said that it may be of any age.
	Stale bool `json:",omitempty"`
	// Late extends a read's staleness bound by a measured stall or lag.
	Late time.Duration `json:",omitempty"`
	// Stripe is the part of its item's log that a write is in. Each is counted on its own.
	Stripe int `json:",omitempty"`
	// Exact: Changed is the exact outcome of the write.
	Exact   bool `json:",omitempty"`
	Changed bool `json:",omitempty"`
	// Liked answers KindHas.
	Liked bool `json:",omitempty"`
	// N and Version answer KindCount.
	N       int64              `json:",omitempty"`
	Version likes.CountVersion `json:",omitzero"`
	// Beside: the count came with a write. Its version is that of the first
	// stored count that includes the write, which others may share.
	Beside bool `json:",omitempty"`
	// Own is the change (1, -1 or 0) that the write's response may have added to an earlier count.
	Own int64 `json:",omitempty"`
}

// own computes Own for the count in a write's response. Tiers with a log add the caller's change to an earlier count,
// which can give a value that the count never had (docs/tiers.md#tier-4).
func (e Event) own() int64 {
	switch {
	case e.Exact:
		return 0
	case e.Kind == KindLike:
		return 1
	default:
		return -1
	}
}

func (e Event) write() bool { return e.Kind == KindLike || e.Kind == KindUnlike }

// History records calls of any number of clients at once.
type History struct {
	began time.Time

	mu     sync.Mutex
	events []Event
	acked  int // writes answered as done
	// unresolved indexes uncertain and accepted writes that no barrier has closed.
	unresolved []int
	inFlight   int
}

// NewHistory returns an empty history that begins now.
func NewHistory() *History { return &History{began: time.Now()} }

// Now returns the history's time.
func (h *History) Now() int64 { return int64(time.Since(h.began)) }

// Begin marks a call as in flight and returns its beginning.
func (h *History) Begin() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.inFlight++
	return h.Now()
}

// End records what one call answered: its events, whose Call is what Begin
// returned. A call without events had no effect and says nothing: a refused
// write, a failed read.
func (h *History) End(events ...*Event) {
	now := h.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.inFlight--
	for _, e := range events {
		e.Return = now
		switch {
		case e.write() && (e.Uncertain || e.Accepted):
			if e.Accepted {
				h.acked++
			}
			e.Return = open
			h.unresolved = append(h.unresolved, len(h.events))
		case e.write():
			h.acked++
		}
		h.events = append(h.events, *e)
	}
}

// Barrier records that these clients' uncertain writes can no longer take effect, and that all accepted writes have
// been applied.
func (h *History) Barrier(of func(client int) bool) {
	now := h.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.unresolved = slices.DeleteFunc(h.unresolved, func(i int) bool {
		closed := of(h.events[i].Client)
		if closed {
			h.events[i].Return = now
		}
		return closed
	})
}

// Load returns how many writes were acknowledged and how many calls are in
// flight now.
func (h *History) Load() (acked, inFlight int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.acked, h.inFlight
}

// Events returns all events by the beginning of their calls.
func (h *History) Events() []Event {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := slices.Clone(h.events)
	slices.SortStableFunc(all, byCall)
	return all
}

// lastWrites returns the events that [CheckLast] needs: the uncertain writes, and each client's last acknowledged write
// to each edge. Sorting a whole history after every kill would take longer than the kills.
func (h *History) lastWrites() []Event {
	type writer struct {
		client int
		edge   likes.Edge
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	var writes []Event
	seen := map[writer]bool{}
	for _, e := range slices.Backward(h.events) {
		w := writer{e.Client, e.Edge}
		switch {
		case e.write() && e.Uncertain:
			writes = append(writes, e)
		case e.write() && !seen[w]:
			seen[w] = true
			writes = append(writes, e)
		}
	}
	slices.SortFunc(writes, byCall)
	return writes
}

func byCall(a, b Event) int { return cmp.Compare(a.Call, b.Call) }

// WriteFile keeps a history that failed its checks, one event a line, and
// returns the file's name.
func WriteFile(events []Event) (string, error) {
	f, err := os.CreateTemp("", "likectl-history-*.jsonl")
	if err != nil {
		return "", err
	}
	enc := json.NewEncoder(f)
	for _, e := range events {
		if err := enc.Encode(e); err != nil {
			return "", fmt.Errorf("write %s: %w", f.Name(), err)
		}
	}
	return f.Name(), f.Close()
}

// byEdge groups writes and memberships by edge.
func byEdge(events []Event) map[likes.Edge][]Event {
	m := make(map[likes.Edge][]Event)
	for _, e := range events {
		if e.Kind != KindCount {
			m[e.Edge] = append(m[e.Edge], e)
		}
	}
	return m
}
