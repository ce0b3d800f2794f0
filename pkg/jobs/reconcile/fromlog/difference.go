package fromlog

import (
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// Kind is the type of a difference.
type Kind uint8

// The kinds.
const (
	// Edge means that an edge's state in the database is missing or older than its state in the log.
	Edge Kind = iota + 1
	// Event means that a view or share is in the log but was not counted.
	Event
	// Counter means that a counter's value differs from the number of its liked edges.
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
	// Overtaken means that a newer write made the repair unnecessary.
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
	// Err is the reason why the repair failed, if State is Refused.
	Err error
	// Database is the number of the database that differs.
	Database int
	// Edge identifies the counter, item and user. The user is zero if Kind is Event or Counter.
	Edge likes.Edge
	// Partition and Offset locate the record in the log. Offset is -1 if Kind is Counter.
	Partition int
	Offset    int64
	// Log and Stored are the edge's state in the log and in the database.
	Log, Stored likes.Register
	// Event is the id of the missing event, if Kind is Event.
	Event likes.EventID
	// Drift describes the wrong count, if Kind is Counter.
	Drift store.Drift
}
