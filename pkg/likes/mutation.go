package likes

import (
	"strconv"
	"time"
)

// Op is the kind of a mutation.
type Op uint8

// The operations.
const (
	// Set adds the user's like to the item. It is valid only for set counters.
	Set Op = iota + 1
	// Clear removes the like. It is valid only for set counters.
	Clear
	// Add counts one event, such as a view. It is valid only for tallies.
	Add
)

// String returns the operation as the API calls it.
func (o Op) String() string {
	switch o {
	case Set:
		return "like"
	case Clear:
		return "unlike"
	case Add:
		return "add"
	default:
		return "op " + strconv.Itoa(int(o))
	}
}

// Mutation is one operation on one edge, or one event of a tally.
type Mutation struct {
	Op Op
	// Cause says why a replayed operation is written, for example by an import. It appears in the change feed.
	Cause Cause
	// Edge is the edge to change. For Add, it identifies the tally and the item. Edge.User is then the event's author,
	// or 0 if unknown, and is not stored.
	Edge Edge

	// Fixed is the original clock of a replayed operation. It is 0 for a new ("issued") operation from a client, which
	// gets its clock from the service.
	Fixed Clock

	// After is a lower bound for the clock of a new operation. It comes from the client's version token, and is 0 if
	// the client sent no token.
	After Clock

	// Arrived is when a new operation reached this machine, by the local clock. If it is zero, the operation has not waited.
	Arrived time.Time

	// LikedAt is the time of the like, and defaults to the time of the operation's clock. For a Clear, see [NeverLiked].
	LikedAt time.Time

	// Event is the id by which an Add is deduplicated. Each id is counted once per tally and item. Other operations
	// leave it zero.
	Event EventID
}

// Validate returns ErrInvalid if the mutation is malformed.
func (m Mutation) Validate() error {
	switch {
	case m.Op != Set && m.Op != Clear && m.Op != Add:
		return Errorf(ErrInvalid, "%v is not an operation", m.Op)
	case m.Fixed < 0 || m.Fixed > MaxClock:
		return Errorf(ErrInvalid, "replay clock %d is outside 1 to %d", m.Fixed, MaxClock)
	case m.After < 0 || m.After > maxAfter:
		return Errorf(ErrInvalid, "after clock %d is outside 0 to %d", m.After, maxAfter)
	case m.LikedAt.Year() < 1 || m.LikedAt.Year() > 9999: // the range that all stores support; it includes the zero time
		return Errorf(ErrInvalid, "liked_at is in the year %d, want 1 to 9999", m.LikedAt.Year())
	case m.Op == Add:
		return m.validateAdd()
	case m.Event != EventID{}:
		return Errorf(ErrInvalid, "event id on a %v: only tallies have events", m.Op)
	default:
		return m.Edge.Validate()
	}
}

func (m Mutation) validateAdd() error {
	switch {
	case !m.Edge.Counter.IsTally():
		return Errorf(ErrInvalid, "counter %d is not a tally: nothing can be added to it", int(m.Edge.Counter))
	case m.Event == EventID{}:
		return Errorf(ErrInvalid, "event id is missing: without one a retry would count twice")
	case m.Edge.User < 0:
		return Errorf(ErrInvalid, "user_id %d is negative, want 0 for nobody or a positive integer", m.Edge.User)
	default:
		return m.Edge.Item.Validate()
	}
}

// Outcome says what a mutation did to its edge.
type Outcome uint8

// The outcomes of a mutation.
const (
	// Changed: the edge changed to the requested state, or the Add was counted.
	Changed Outcome = iota + 1
	// Unchanged: the edge was already in the requested state, or the Add was a
	// duplicate. The edge's clock still advances; see [Register.Issue].
	Unchanged
	// Accepted: the mutation is durable and will be applied later. Its effect is not known yet.
	Accepted
	// Superseded: a replay was ignored, because it is not newer than the stored
	// register or because its user is erased. Or a new operation has waited, and a
	// later one has left the edge in the opposite state; see [Clock.Overtakes].
	Superseded
)

// String returns the outcome's name.
func (o Outcome) String() string {
	switch o {
	case Changed:
		return "changed"
	case Unchanged:
		return "unchanged"
	case Accepted:
		return "accepted"
	case Superseded:
		return "superseded"
	default:
		return "outcome " + strconv.Itoa(int(o))
	}
}

// Epoch is a store's generation number. It increases after a migration, and after
// a failover that may have lost commits. Versions from different epochs are not
// comparable.
type Epoch int64

// Mark is the opaque position of an operation in the log. It is empty at tiers
// without a log.
type Mark string

// Version identifies the state of an edge after an operation. A client that
// sends it with later reads sees its own write on every instance. The version
// of an Add has no clock, because events are unordered.
type Version struct {
	Edge  Edge
	Epoch Epoch
	Clock Clock
	Mark  Mark
}

// Result is the result of one mutation. If Err is set, the other fields are
// zero.
type Result struct {
	Outcome Outcome
	Version Version
	// Count is the item's count just after the operation, with the operation included. The counter really had this value
	// at some moment. Count is not set for a replayed operation.
	Count Count
	// Logged is set with [Accepted] if the operation is in the log. It is then as durable and as ordered as any other, and
	// only its effect is unknown.
	Logged bool
	Err    error
}

// Leaves reports whether the edge is liked after a new operation with this result.
func (r Result) Leaves(op Op) bool { return (op == Set) != (r.Outcome == Superseded) }
