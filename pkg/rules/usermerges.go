package rules

import (
	"context"
	"fmt"
	"math"
	"sync"

	"likectl/pkg/erase"
	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// UserMerges wraps an erasure store, so that a merge leaves the receiving user at most one vote per group.
func (w *Writer) UserMerges(erasures erase.Store) erase.Store {
	if len(w.Groups) == 0 {
		return erasures
	}
	return &userMerges{Store: erasures, writer: w}
}

// userMerges resolves conflicts after a merge has moved its last edge, but before its last step.
// That step forgets the receiving user, so a crash after it would leave the conflicts
// unresolved.
type userMerges struct {
	erase.Store
	writer *Writer
	// edgesLeft caches each running merge's remaining edges as an int64, to avoid counting before every step.
	edgesLeft sync.Map
}

// StepErase implements [erase.Store].
func (u *userMerges) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	before, _, err := u.Erasure(ctx, user)
	if err == nil && before.Into != 0 {
		limit, err = u.prepare(ctx, user, before, limit)
	}
	if err != nil {
		return store.Erasure{}, err
	}
	after, err := u.Store.StepErase(ctx, user, limit)
	if err != nil || before.Into == 0 || after.Finished.IsZero() {
		return after, err
	}
	u.edgesLeft.Delete(user)
	// Another process or region may have moved edges meanwhile.
	if err := u.writer.resolveUser(ctx, before.Into); err != nil {
		// Do not wrap the error, because a retry would find the merge finished and hide the failure.
		return after, fmt.Errorf("the users are merged, but their votes were not checked (%s); run `likectl reconcile --all`", err.Error())
	}
	return after, nil
}

// prepare returns the size of a step that stops at the last edge, or resolves conflicts if none is left.
func (u *userMerges) prepare(ctx context.Context, user likes.UserID, merge store.Erasure, limit int) (int, error) {
	if merge.Begun.IsZero() { // the log may still add edges
		return min(limit, 1), nil
	}
	known, _ := u.edgesLeft.Load(user)
	left, _ := known.(int64)
	if left == 0 {
		rest, err := u.Remains(ctx, user)
		if left = rest.Edges + rest.Tombstones; err == nil && left == 0 {
			left, err = math.MaxInt64, u.writer.resolveUser(ctx, merge.Into)
		}
		if err != nil {
			return 0, err
		}
	}
	step := min(int64(limit), left)
	u.edgesLeft.Store(user, left-step)
	return int(step), nil
}
