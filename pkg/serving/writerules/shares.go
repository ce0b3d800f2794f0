package writerules

import (
	"context"
	"slices"

	"likectl/pkg/likes"
)

// Shares rejects share events from erased users. The stores cannot do this, because a share is stored without its
// user. Views and custom tallies are not checked, since clients may send them without authenticating.
type Shares struct {
	Next   func(context.Context, []likes.Mutation) []likes.Result
	Erased func(context.Context, likes.UserID) (bool, error)
	// Defer stores a share for later if its user cannot be checked now. If Defer is nil, such a share
	// fails with ErrUnavailable.
	Defer func(context.Context, []likes.Mutation) error
}

func isUsersShare(m likes.Mutation) bool { return m.Edge.Counter == likes.Shares && m.Edge.User > 0 }

// Apply is like [likes.Service.Apply], but rejects shares by erased users.
func (s Shares) Apply(ctx context.Context, ms []likes.Mutation) []likes.Result {
	if !slices.ContainsFunc(ms, isUsersShare) {
		return s.Next(ctx, ms)
	}

	results := make([]likes.Result, len(ms))
	var passed []likes.Mutation
	var passedAt []int // for each element of passed, its index in ms
	var checkErr error // after one check fails, skip the others, so that their timeouts do not add up
	for i, m := range ms {
		erased := false
		if isUsersShare(m) && checkErr == nil {
			erased, checkErr = s.Erased(ctx, m.Edge.User)
		}
		switch {
		case !isUsersShare(m), checkErr == nil && !erased:
			passed = append(passed, m)
			passedAt = append(passedAt, i)
		case checkErr == nil:
			results[i].Err = likes.ErasedError(m.Edge.User)
		case s.Defer != nil:
			results[i] = likes.Result{Outcome: likes.Accepted, Err: s.Defer(ctx, ms[i:i+1])}
		default:
			results[i].Err = likes.Errorf(likes.ErrUnavailable, "cannot check whether the user is erased: %s", checkErr.Error())
		}
	}

	if len(passed) > 0 {
		for i, r := range s.Next(ctx, passed) {
			results[passedAt[i]] = r
		}
	}
	return results
}
