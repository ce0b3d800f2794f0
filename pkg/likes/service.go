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
	// FromCache: read from a cache, and no older than [Contract.CountStaleness].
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
	// AsOf is the time, by the service's clock, up to which the count is complete. The count includes every operation
	// acknowledged before then, except Accepted operations that are still in a spool. AsOf is 1970-01-01 if the time is
	// unknown. At tiers where one database updates the count with each write, N was the exact count at AsOf.
	AsOf   time.Time
	Source Source
	Err    error
}

// Membership reports whether a user likes an item. If Err is set, the state is
// unknown and must not be shown as "not liked".
type Membership struct {
	Liked bool
	// Clock is the register's clock, 0 if no operation ever touched the edge. The read of a feed without version tokens may
	// return a lower one.
	Clock Clock
	// LikedAt is when the user liked the item. It is zero if Liked is false, or if the result comes from a cache that
	// does not store the time.
	LikedAt time.Time
	// Stale means that the store is down and this is the last known state.
	Stale bool
	Err   error
}

// Member is one like in a page returned by Likers or LikedBy.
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

// Service stores edges and their counts. All methods are safe for concurrent use, and return results in the order of
// their arguments. A malformed or oversized argument never reaches a store: either its entry or the whole call fails
// with ErrInvalid. If the context ends after a mutation may have been sent, the mutation fails with ErrUncertain and is
// not rolled back.
type Service interface {
	// Apply performs the mutations. Each mutation is atomic, and is durable if its result has no error. The call as a
	// whole is not a transaction. Mutations of the same edge take effect in order. New operations from clients always
	// take effect and are idempotent. A replayed operation takes effect only if it is newer than the stored state. If
	// [Contract.ExactChanged] is set, exactly one of several concurrent identical operations is reported as Changed.
	//
	// An event is counted once per tally and item, even if it is repeated, replayed, or sent by different users.
	// Exactly one Add of the event is reported as Changed, even among concurrent calls. Event ids expire after a
	// configured time. Expiry never changes a count, but an event is counted again if it is repeated after its id has
	// expired.
	Apply(ctx context.Context, ms []Mutation) []Result

	// Counts returns the count of each item, or 0 if the item was never liked. Items may repeat. Counts accepts tallies,
	// whereas Has, Likers and LikedBy need edges and return ErrInvalid for a tally.
	//
	// The seen argument holds the versions of earlier writes that the results must include. If an item's count does not
	// include such a write yet, the result for that item has the error ErrNotYet.
	Counts(ctx context.Context, c Counter, items []Item, seen []Version) []Count

	// Has reports whether the user likes each item. It treats its arguments as Counts does. It never misses a like that
	// is older than [Contract.EdgeStaleness].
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
