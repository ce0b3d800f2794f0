// Package store defines the storage interfaces that tiers use. Each backend is
// a subpackage, which translates its driver's errors into the kinds in
// pkg/likes and never imports another backend.
package store

import (
	"cmp"
	"context"
	"time"

	"likectl/pkg/likes"
	"likectl/pkg/store/listing"
)

// Write is the net effect of one batch on one edge.
type Write struct {
	Edge  likes.Edge
	Liked bool
	Clock likes.Clock
	// LikedAt is when the like began, to the microsecond. If the edge is already liked, a new write (as opposed to a
	// replay) keeps the stored time unless Restarted is set.
	LikedAt time.Time
	// Restarted means that the batch contained an unlike before this like. LikedAt then replaces the stored time, even
	// if the edge was already liked.
	Restarted bool
	// Delay is by how much Clock was set back, because the write has waited; see [likes.Mutation.Delay].
	Delay time.Duration
	// First is a hint for a [Ledger] that the edge has no register yet. The hint affects only speed, never the result.
	First bool
	// Cause is the reason that the change feed reports for this write, if it is a replay.
	Cause likes.Cause
}

// Over applies the write to the register old and returns the result. It returns false if the write is a replay that is
// not newer than the register. Every store follows this rule, either by calling Over or by implementing it in its query
// language.
func (w Write) Over(old likes.Register, replay bool) (likes.Register, bool) {
	if likes.IsNeverLiked(w.LikedAt) && old.Clock != 0 {
		w.LikedAt = old.LikedAt
	}
	if replay {
		return old.Replay(w.Liked, w.Clock, w.LikedAt)
	}
	old.Liked = old.Liked && !w.Restarted
	now, _ := old.Issue(w.Liked, w.Clock, w.LikedAt)
	return now, true
}

// Written is the result of a Write.
type Written struct {
	// Applied is false for a replay that is not newer than the stored register,
	// and for an erased user. In those cases only Erased may be set.
	Applied bool
	// Erased means that the edge's user is erased or merged into another ([Users]).
	Erased bool
	// Accepted means that the write is durable elsewhere and will be applied
	// later. It is set by a tier that spools during an outage, never by a store.
	// Only Clock and Hold are set with it.
	Accepted bool
	// Hold is how long to wait before acknowledging an Accepted write. The wait ensures that any operation sent after the
	// acknowledgement gets a later timestamp.
	Hold time.Duration
	// Err is set if this write alone was rejected. The other fields are then zero. Stores never set it, since
	// they apply all writes or none.
	Err error
	// Superseded means that a later click has overtaken this new write. The write then repeats the stored state instead.
	Superseded bool
	// Was is true if the edge was liked before the write. It is read under the row lock.
	Was bool
	// Clock is the register's clock after the write.
	Clock likes.Clock
	// Count and Version are the item's counter after the whole batch. Replays
	// do not set them.
	Count   int64
	Version likes.CountVersion
}

// Commit is one durable transaction over edges and their counters.
type Commit struct {
	// Replay selects the rule of [likes.Register.Replay] for every write;
	// otherwise the rule is [likes.Register.Issue].
	Replay bool
	// Writes are sorted by [likes.Edge.Compare], without duplicate edges.
	Writes []Write
	// Dirty, if not nil, receives the id of the row that the transaction inserts into the [DirtyLog]. It receives 0 if
	// the store has no such log.
	Dirty *int64
	// Now reads the clock that has stamped the new writes. If it is nil, none of them is superseded.
	Now func() time.Time
}

// Present returns the current time as a clock, or 0 without [Commit.Now].
func (c Commit) Present() likes.Clock {
	if c.Now == nil {
		return 0
	}
	return likes.ClockAt(c.Now(), 0)
}

// Supersedes reports whether a new write loses to the stored register.
func (c Commit) Supersedes(w Write, stored likes.Register) bool {
	return !c.Replay && stored.Liked != w.Liked && stored.Clock > w.Clock && stored.Clock.Overtakes(w.Clock, c.Present())
}

// Repeating returns the write that takes the place of a superseded one.
func (w Write) Repeating(stored likes.Register) Write {
	w.Liked = stored.Liked
	w.LikedAt = stored.LikedAt
	w.Restarted = false
	return w
}

// CountRow is a stored counter. The zero value means that the item has no counter row.
type CountRow struct {
	N       int64
	Version likes.CountVersion
	// OwnVersion means that Version.N is based on the number of changes to the row, and is not a log offset. In that
	// case, a [Ledger] returns the applied offset of the item's log partition in Next.
	OwnVersion bool
	Next       int64
}

// Offset returns the offset up to which the item's log partition had been applied when the row was read.
func (r CountRow) Offset() int64 {
	if r.OwnVersion {
		return r.Next
	}
	return r.Version.N
}

// Edges keeps registers and counters in one place, where a transaction covers
// both. All methods are safe for concurrent use.
type Edges interface {
	// Commit applies all writes atomically and returns once they are flushed to
	// disk. On success, out[i] is the result of Writes[i]. Serialization failures
	// and deadlocks are retried internally. The errors are:
	//
	//   - ErrUnavailable or ErrOverloaded: nothing was applied.
	//   - ErrUncertain: the transaction may have committed.
	//   - ErrInvalid: nothing was applied because one write is invalid. The
	//     others may succeed without it.
	Commit(ctx context.Context, c Commit, out []Written) error

	// Counts reads the counters of the items in one query.
	Counts(ctx context.Context, c likes.Counter, items []likes.Item, out []CountRow) error

	// Registers reads the user's register for each item, in one query. An edge that is not stored gets the zero Register.
	Registers(ctx context.Context, c likes.Counter, user likes.UserID, items []likes.Item, out []likes.Register) error

	// Likers returns up to limit liked edges of the item with user > after, by
	// ascending user.
	Likers(ctx context.Context, c likes.Counter, item likes.Item, after likes.UserID, limit int) ([]likes.Member, error)

	// LikedBy returns up to limit liked edges of the user, by ascending type and
	// descending id, starting after the given item. Pass the zero Item for the
	// first page.
	LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) ([]likes.Member, error)

	listing.ByTime

	// Now reads the store's own clock, which all instances use as their reference clock.
	Now(ctx context.Context) (time.Time, error)
}

// CompareLiked is the order of [Edges.LikedBy].
func CompareLiked(a, b likes.Member) int {
	return cmp.Or(cmp.Compare(a.Edge.Item.Type, b.Edge.Item.Type), cmp.Compare(b.Edge.Item.ID, a.Edge.Item.ID))
}

// MaxWalk is the maximum number of edges that a [Walker] examines in one call. That many edges take about 300 KB.
const MaxWalk = 5000

// EdgePage is one page of a scan over all edges.
type EdgePage struct {
	// Members are the page's liked edges, in key order. A page that held only
	// tombstones is empty, even though the scan continues.
	Members []likes.Member
	// Next is the position of the next page, or the zero Edge at the end.
	Next likes.Edge
}

// Walker scans all liked edges, or those of one user.
//
// It uses keyset pagination, with one snapshot per page. Under concurrent
// writes no edge appears twice, and an edge that stays liked throughout always
// appears. An edge that changes during the scan may or may not appear.
type Walker interface {
	// WalkEdges examines the edges that follow the given edge, in the order of [likes.Edge.Compare], and returns those
	// that are liked. The limit, from 1 to MaxWalk, is the number of edges to examine, including unliked ones. Pass the
	// zero Edge to start at the beginning, or an Edge with only Counter set to start at that counter.
	WalkEdges(ctx context.Context, after likes.Edge, limit int) (EdgePage, error)
	// LikedBy is the same as [Edges.LikedBy].
	LikedBy(ctx context.Context, c likes.Counter, user likes.UserID, after likes.Item, limit int) ([]likes.Member, error)
	// EstimateEdges estimates the liked edges of counter c, or of all counters if
	// c is 0, for progress reports. It returns 0 if unknown.
	EstimateEdges(ctx context.Context, c likes.Counter) (int64, error)
}

// CheckWalk returns ErrInvalid unless the limit for [Walker.WalkEdges] is from 1 to MaxWalk.
func CheckWalk(limit int) error {
	if limit < 1 || limit > MaxWalk {
		return likes.Errorf(likes.ErrInvalid, "a step of %d edges, want 1 to %d", limit, MaxWalk)
	}
	return nil
}

// Key names one counter.
type Key struct {
	Counter likes.Counter
	Item    likes.Item
}

// KeyOf returns the key of the counter to which an edge contributes.
func KeyOf(e likes.Edge) Key { return Key{Counter: e.Counter, Item: e.Item} }

// CacheKeyOf returns the key of a counter's cache entry.
func CacheKeyOf(k Key) CacheKey { return CacheKey{Counter: k.Counter, Item: k.Item} }

// Compare orders keys by counter, item type and item.
func (k Key) Compare(o Key) int {
	return likes.Edge{Counter: k.Counter, Item: k.Item}.Compare(likes.Edge{Counter: o.Counter, Item: o.Item})
}

// Drift describes a counter whose value differs from the number of its liked edges.
type Drift struct {
	Key
	// Stored is the counter's value and Edges is the number of liked edges. Both come from one snapshot.
	Stored, Edges int64
	// Missing means that the counter has no row.
	Missing bool
}

// Audit is one page of a scan over all counters and all items with edges.
type Audit struct {
	// Checked is the number of counters compared. Keys lists them in order, so
	// that pages from several stores can be merged.
	Checked int
	Keys    []Key
	Drifts  []Drift
	// Busy holds the counters that could not be compared with their edges, because writes kept changing them. This
	// happens only in stores that cannot read edges and counters from one snapshot.
	Busy []Key
	// Next is the position of the next page, or the zero Key at the end.
	Next Key
}

// CheckAudit returns ErrInvalid if a key is for a kind of counter that has no edges, such as a tally.
func CheckAudit(keys ...Key) error {
	for i, k := range keys {
		if err := likes.CheckSet(k.Counter); err != nil {
			return likes.Errorf(likes.ErrInvalid, "keys[%d]: %w", i, err)
		}
	}
	return nil
}

// Auditor compares counters with their edges and repairs them under live
// writes.
//
// Edges and counter change in one transaction, so concurrent writes never
// change the drift (edges minus stored count). A repair measures the drift in
// one snapshot and adds it to the counter. It need not block writers, and never
// undoes a like.
//
// Tallies have no edges, so scans skip them. Passing the key of a tally returns ErrInvalid.
type Auditor interface {
	// Audit compares up to limit counters after a key, in key order.
	Audit(ctx context.Context, after Key, limit int) (Audit, error)
	// AuditItem compares only the given counters. It skips a counter that has neither a row nor a liked edge, and does
	// not count it in [Audit.Checked].
	AuditItem(ctx context.Context, keys []Key) (Audit, error)
	// Repair measures the counter's drift again, corrects the counter and returns the drift. Repairs of one key are
	// serialized, so a correction is never applied twice.
	Repair(ctx context.Context, k Key) (Drift, error)
	// Estimate returns roughly how many counters a full scan will check, for progress reports. It returns 0 if unknown.
	Estimate(ctx context.Context) (int64, error)
}
