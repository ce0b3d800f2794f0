package likes

import (
	"context"
	"strconv"
	"time"
)

// CountVersion orders the values of one item's count within an epoch: N
// increases whenever the count changes. A count that was never written has the
// zero version, except at tiers where N is a log offset ([AckLogged]).
type CountVersion struct {
	Epoch Epoch
	N     int64
}

// Source says where a count came from.
type Source uint8

// The sources of a count.
const (
	// FromStore: read from the durable store.
	FromStore Source = iota + 1
	// FromCache: read from a cache, within the contract's staleness.
	FromCache
	// FromStale: older than the contract allows, because the store is down or the
	// log has a backlog ([AckLogged]). AsOf gives the age, which is unbounded.
	FromStale
)

// String returns the source's name.
func (s Source) String() string {
	switch s {
	case FromStore:
		return "store"
	case FromCache:
		return "cache"
	case FromStale:
		return "stale"
	default:
		return "source " + strconv.Itoa(int(s))
	}
}

// Count is the number of an item's liked edges, or of a tally's events. If Err
// is set, the count is unknown and must not be shown as 0.
type Count struct {
	N       int64
	Version CountVersion
	// AsOf is a time, by the service's clock, up to which the count includes
	// every acknowledged operation, except Accepted ones still in a spool. It is
	// the Unix epoch if unknown. With a single store that counts synchronously,
	// the count had exactly this value at AsOf.
	AsOf   time.Time
	Source Source
	Err    error
}

// Membership reports whether a user likes an item. If Err is set, the state is
// unknown and must not be shown as "not liked".
type Membership struct {
	Liked bool
	// Clock is the register's clock, 0 if no operation ever touched the edge.
	Clock Clock
	// LikedAt is when the like began; zero while not liked, and where the state
	// comes from a cache that does not know it.
	LikedAt time.Time
	// Stale means that the store is down and this is the last known state.
	Stale bool
	Err   error
}

// Member is one liked edge in a page.
type Member struct {
	Edge    Edge
	LikedAt time.Time
}

// Cursor is an opaque position in a listing. Pass "" to start at the beginning.
// A returned "" means that there are no more pages.
type Cursor string

// Size limits, which are the same at every tier.
const (
	// MaxApply is the largest number of mutations in one Apply.
	MaxApply = 1000
	// MaxRead is the largest number of items in one Counts or Has.
	MaxRead = 500
	// MaxPage is the largest page of Likers or LikedBy.
	MaxPage = 1000
)

// Service stores edges and counts. All methods are safe for concurrent use, and
// result i belongs to argument i. Malformed or oversized arguments fail with
// ErrInvalid, for the entry or the whole call, before they reach a store. If
// the context ends after a mutation may have been sent, the mutation fails with
// ErrUncertain and is not rolled back.
type Service interface {
	// Apply performs the mutations. Each is atomic, and durable if its result has
	// no error, but together they are not a transaction. Mutations of the same
	// edge take effect in order. Issued operations always take effect and are
	// idempotent. Replays take effect only if they are newer. Under
	// [Contract.ExactChanged], exactly one of several concurrent identical
	// operations is reported as Changed.
	//
	// An event counts once per tally and item, no matter how often it is added,
	// by which user, or whether as a replay. Exactly one of its Adds is Changed,
	// even if they are concurrent. Event ids expire after a configured time.
	// Expiry never changes a count, but an event repeated after it counts again.
	Apply(ctx context.Context, ms []Mutation) []Result

	// Counts returns the count of each item, 0 if it was never liked. Items may
	// repeat. A count includes every version in seen that belongs to its item, or
	// else carries ErrNotYet. Counts accepts tallies. The methods below read
	// edges, so they return ErrInvalid for a tally.
	Counts(ctx context.Context, c Counter, items []Item, seen []Version) []Count

	// Has returns whether the user likes each item, with the same rules as
	// Counts. It has no false negatives within the contract's edge staleness.
	Has(ctx context.Context, c Counter, user UserID, items []Item, seen []Version) []Membership

	// Likers pages through the users who like the item, by ascending user id.
	// limit is 1 to MaxPage. Under concurrent writes no user appears twice, and
	// every user who likes the item throughout the listing appears. A cursor from
	// another listing is ErrInvalid.
	Likers(ctx context.Context, c Counter, item Item, cur Cursor, limit int) ([]Member, Cursor, error)

	// LikedBy pages through the items the user likes, by ascending item type,
	// then descending item id (newest first where ids grow with time), with the
	// same rules as Likers.
	LikedBy(ctx context.Context, c Counter, user UserID, cur Cursor, limit int) ([]Member, Cursor, error)

	// Contract returns the guarantees of this service.
	Contract() Contract
}
