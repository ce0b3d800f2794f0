package fromlog

import (
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Kind is the type of a difference.
type Kind uint8

// The kinds.
const (
	// Edge is a register that is older than the log's.
	Edge Kind = iota + 1
	// Event is a view or share that was not counted.
	Event
	// Counter is a counter that does not equal its edges.
	Counter
)

// String names the kind.
func (k Kind) String() string {
	switch k {
	case Edge:
		return "edge"
	case Event:
		return "event"
	default:
		return "counter"
	}
}

// State is the outcome of repairing a difference.
type State uint8

// The states.
const (
	// Found means that no repair was attempted.
	Found State = iota
	// Repaired means that the repair succeeded.
	Repaired
	// Overtaken: a newer write made the repair unnecessary.
	Overtaken
	// Refused means that the database rejected the repair; see Err.
	Refused
)

// String names the state.
func (s State) String() string {
	switch s {
	case Found:
		return "differs"
	case Repaired:
		return "repaired"
	case Overtaken:
		return "newer by now"
	default:
		return "refused"
	}
}

// Difference is a mismatch between a database and the log.
type Difference struct {
	Kind  Kind
	State State
	// Err is why it was refused.
	Err error
	// Database is the number of the database that differs.
	Database int
	// Edge identifies the edge. Its user is zero for an event or a counter.
	Edge likes.Edge
	// Partition and Offset locate the record in the log. They are -1 for a counter.
	Partition int
	Offset    int64
	// Log and Stored are the edge's state in the log and in the database.
	Log, Stored likes.Register
	// Event names an event.
	Event likes.EventID
	// Drift is set if a counter differs.
	Drift store.Drift
}
