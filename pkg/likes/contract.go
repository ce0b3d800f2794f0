package likes

import (
	"strconv"
	"time"
)

// Ack describes how durable a mutation is when it succeeds.
type Ack uint8

// The meanings of an acknowledgement.
const (
	// AckCommitted: edge and count are committed and flushed to disk.
	AckCommitted Ack = iota + 1
	// AckLogged: the operation is in a replicated log. The edge and the count are updated later.
	AckLogged
	// AckMemory: held in memory only; a crash loses it.
	AckMemory
)

// String returns "committed", "logged" or "memory".
func (a Ack) String() string {
	switch a {
	case AckCommitted:
		return "committed"
	case AckLogged:
		return "logged"
	case AckMemory:
		return "memory"
	default:
		return "ack " + strconv.Itoa(int(a))
	}
}

// MarshalText implements [encoding.TextMarshaler].
func (a Ack) MarshalText() ([]byte, error) { return []byte(a.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler]. It returns ErrInvalid
// for an unknown name.
func (a *Ack) UnmarshalText(text []byte) error {
	for _, known := range []Ack{AckCommitted, AckLogged, AckMemory} {
		if known.String() == string(text) {
			*a = known
			return nil
		}
	}
	return Errorf(ErrInvalid, "%q is not a meaning of an acknowledgement", clip(text))
}

// Contract describes the guarantees of a tier. It is printed for operators,
// drives the conformance tests, and is published in the API description.
// Durations are encoded as nanoseconds.
type Contract struct {
	// Tier is 1 to 5, or 0 for the in-memory reference implementation.
	Tier int `json:"tier"`
	// Name is the architecture in a few words.
	Name string `json:"name"`
	// Ack says how durable a write is when the service acknowledges it.
	Ack Ack `json:"ack"`
	// CountStaleness is the maximum age of a count that is not flagged as stale. The age is measured from [Count.AsOf].
	// Zero means that the count was exact at some instant during the read.
	CountStaleness time.Duration `json:"count_staleness_ns"`
	// EdgeStaleness is the maximum age of the results of Has, Likers and LikedBy, unless they are flagged as stale.
	EdgeStaleness time.Duration `json:"edge_staleness_ns"`
	// ReadYourWrites is true if clients can read their own writes on any instance. To do so, a client sends the write's
	// version token with its read request. If CountStaleness is 0, no token is needed.
	ReadYourWrites bool `json:"read_your_writes"`
	// ExactChanged is true if exactly one of several concurrent identical operations is reported as Changed.
	ExactChanged bool `json:"exact_changed"`
	// CountEqualsEdges is true if the count equals the number of liked edges in every
	// consistent snapshot, even under traffic. It does not apply to tallies, which
	// have no edges and are never recounted.
	CountEqualsEdges bool `json:"count_equals_edges"`
	// Losses describes the effect of each backend's failure.
	Losses []Loss `json:"losses"`
}

// Loss describes how the failure of one backend affects data and service.
type Loss struct {
	Backend string `json:"backend"`
	// Away is the effect of a temporary outage.
	Away string `json:"away"`
	// Lost is the effect of permanently losing the backend's data.
	Lost string `json:"lost"`
}
