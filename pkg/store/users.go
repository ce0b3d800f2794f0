package store

import (
	"context"
	"encoding/hex"
	"time"

	"likectl/pkg/likes"
)

// UserHash identifies an erased user in receipts and logs. It is the 128-bit
// SipHash-2-4 of the id, under a permanent key that the store generated.
// Without that key it cannot be linked to an id.
type UserHash [16]byte

// String returns the hash in hexadecimal.
func (h UserHash) String() string { return hex.EncodeToString(h[:]) }

// Erasure is the permanent record of a user's erasure. Once it exists, no write
// for that user is applied, regardless of its source or clock.
type Erasure struct {
	User UserHash
	// Begun is zero while a merge is only announced: see [Merges].
	Begun time.Time
	// Finished is zero while rows of the user may remain.
	Finished time.Time
	// Merged means that the likes were moved to the user Into instead of being
	// deleted. Into is reset to 0 when the merge finishes.
	Merged bool
	Into   likes.UserID
	// These fields count the rows that have been erased or moved so far. Edges counts liked edges, Tombstones counts
	// unliked edges, and Relations counts blocks, follows and owned items.
	Edges, Tombstones, Relations int64
	// Waits is the estimated log backlog that must be applied before an announced merge can begin. It includes the
	// records of all users. Stores leave it 0.
	Waits int64
}

// Remains holds the numbers of rows that still refer to a user.
type Remains struct{ Edges, Tombstones, Relations int64 }

// Any reports whether any rows remain.
func (r Remains) Any() bool { return r.Edges+r.Tombstones+r.Relations > 0 }

// MaxErase is the maximum number of rows in one step of an erasure, and of users in one call of [Users.BeginErase].
const MaxErase = 5000

// Users erases and merges users. Call BeginErase, then StepErase until the
// erasure is finished. Each step is one transaction, so any process can resume
// after an interruption. Steps may run concurrently with writers and with each
// other, and counters always match edges.
type Users interface {
	// HashUser returns the user's hash, or zero if the key has not been loaded
	// from the store yet.
	HashUser(likes.UserID) UserHash

	// BeginErase atomically and durably records the erasure of up to MaxErase users. After it returns, no process can
	// commit a write for these users, even if the write was already in flight.
	//
	// A nonzero into argument turns the erasure into a merge, and names the target user who receives the likes. The users
	// slice must then hold a single user. The target must be a different user who is not erased. The target cannot be
	// erased until the merge finishes. A call that breaks these rules returns ErrInvalid.
	//
	// The call is idempotent. Repeating it with a different target returns ErrInvalid. Once a merge has finished, its
	// target is no longer stored, so a repeated call succeeds with any nonzero target. ErrUnavailable can mean that the
	// erasure was recorded but some writes are still in flight. Retry the call in that case.
	BeginErase(ctx context.Context, users []likes.UserID, into likes.UserID) error

	// StepErase deletes up to limit of the user's rows, updates the counters, and returns the erasure's progress. It
	// handles edges first, and then blocks, follows and owned items. It returns ErrInvalid if BeginErase has not been
	// called.
	//
	// In a merge, StepErase moves the rows to the target user instead of deleting them. Edges that both users have are
	// combined by [Union].
	StepErase(ctx context.Context, user likes.UserID, limit int) (Erasure, error)

	// Erasure returns the record of the user's erasure, and whether there is one.
	Erasure(ctx context.Context, user likes.UserID) (Erasure, bool, error)

	// Unfinished returns up to limit users whose erasure has begun and not finished. An erasure record keeps the user's
	// id until the erasure finishes.
	Unfinished(ctx context.Context, limit int) ([]likes.UserID, error)

	// Remains counts the rows that name the user, in one snapshot.
	Remains(ctx context.Context, user likes.UserID) (Remains, error)
}

// Merges lets a merge of two users wait for the log. It is implemented by stores that are both [Users] and [Ledger].
//
// With such a store, an operation is acknowledged when it is in the log, and applied later. After BeginErase, the user's
// unapplied operations are discarded, so the target user would not receive them. A merge is therefore announced first,
// and begins once those operations have been applied.
type Merges interface {
	// AnnounceMerge records a pending merge. From then on [Ledger.EdgesAt] reports the user as erased, so instances
	// accept no new writes for the user. The user's blocks, follows and owned items are frozen too. Operations that are
	// already in the log are still applied.
	//
	// The merge begins when [Users.BeginErase] is called with the same target. Until then, [Erasure.Begun] is zero and
	// StepErase fails. AnnounceMerge validates its arguments like BeginErase, and does nothing if the merge has begun.
	AnnounceMerge(ctx context.Context, user, into likes.UserID) error
}

// CheckErase validates the arguments of [Users.BeginErase].
func CheckErase(users []likes.UserID, into likes.UserID) error {
	if len(users) > MaxErase {
		return likes.Errorf(likes.ErrInvalid, "%d users to erase at once, want %d at most; none was erased", len(users), MaxErase)
	}
	for i, u := range users {
		if err := likes.CheckUser(u); err != nil {
			return likes.Errorf(likes.ErrInvalid, "users[%d]: %w; none was erased", i, err)
		}
	}
	switch {
	case into == 0:
		return nil
	case len(users) != 1:
		return likes.Errorf(likes.ErrInvalid, "%d users to merge into user %d, want one at a time; nothing was changed", len(users), into)
	case users[0] == into:
		return likes.Errorf(likes.ErrInvalid, "user %d cannot be merged into itself; nothing was changed", into)
	}
	return likes.CheckUser(into)
}

// CheckStep returns ErrInvalid unless a step of an erasure has 1 to MaxErase rows.
func CheckStep(limit int) error {
	if limit < 1 || limit > MaxErase {
		return likes.Errorf(likes.ErrInvalid, "a step of %d rows, want 1 to %d", limit, MaxErase)
	}
	return nil
}

// CheckBegun returns ErrInvalid if an existing erasure conflicts with a requested one. The argument into is the merge
// target of the existing erasure, or 0 for a plain erasure or a finished merge. The argument want is the requested
// target.
func CheckBegun(user likes.UserID, there Erasure, into, want likes.UserID) error {
	switch {
	case there.Merged && want == 0:
		return likes.Errorf(likes.ErrInvalid, "user %d was merged into another user, who has all of it: erase that one; nothing was changed", user)
	case !there.Merged && want != 0:
		return likes.Errorf(likes.ErrInvalid, "user %d is erased: there is nothing to merge into user %d; nothing was changed", user, want)
	case into != 0 && into != want:
		return likes.Errorf(likes.ErrInvalid, "user %d is being merged into user %d, not %d; nothing was changed", user, into, want)
	}
	return nil
}

// ErrReceives returns the ErrInvalid for a user who is the target of an unfinished merge.
func ErrReceives(user likes.UserID) error {
	return likes.Errorf(likes.ErrInvalid, "user %d receives the likes of another user who is being merged into it: "+
		"let that merge finish, then repeat; nothing was changed", user)
}

// ErrGone returns the ErrInvalid for a merge whose target user is erased.
func ErrGone(into likes.UserID) error {
	return likes.Errorf(likes.ErrInvalid, "user %d is erased: nobody can be merged into it; nothing was changed", into)
}

// ErrNotBegun returns the ErrInvalid for a step of an erasure that has not begun.
func ErrNotBegun(user likes.UserID) error {
	return likes.Errorf(likes.ErrInvalid, "the erasure of user %d has not begun; nothing was erased", user)
}
