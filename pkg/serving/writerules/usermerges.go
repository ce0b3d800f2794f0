package writerules

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// UserMerges wraps an erasure store, so that merging users also resolves conflicting votes. The target user keeps at
// most one vote per group on each item.
func (w *Writer) UserMerges(erasures store.Eraser) store.Eraser {
	if len(w.Groups) == 0 {
		return erasures
	}
	return &userMerges{Eraser: erasures, writer: w}
}

// userMerges resolves conflicting votes after a merge has moved all edges, but before the merge's final step. That
// step removes the target user's id from the merge record. If conflicts were resolved only afterwards, a crash in
// between would lose the id of the user who has them.
type userMerges struct {
	store.Eraser
	writer *Writer
	// edgesLeft maps each user being merged to the number of edges left to move, as an int64. It avoids
	// counting them before every step.
	edgesLeft sync.Map
}

// StepErase implements [store.Eraser].
func (u *userMerges) StepErase(ctx context.Context, user likes.UserID, limit int) (store.Erasure, error) {
	before, _, err := u.Erasure(ctx, user)
	if err == nil && before.Into != 0 {
		limit, err = u.prepare(ctx, user, before, limit)
	}
	if err != nil {
		return store.Erasure{}, err
	}
	after, err := u.Eraser.StepErase(store.WithVotes(ctx, slices.Collect(maps.Keys(u.writer.Groups))), user, limit)
	if err != nil || before.Into == 0 || after.Finished.IsZero() {
		return after, err
	}
	u.edgesLeft.Delete(user)
	// Resolve conflicts again, because another process or region may have moved more edges meanwhile.
	if err := u.writer.resolveUser(ctx, before.Into); err != nil {
		// Do not wrap the error, so that the caller does not retry. A retry would find the merge finished and report
		// success.
		return after, fmt.Errorf("the users are merged, but their votes were not checked (%s); run `likectl reconcile --all`", err.Error())
	}
	return after, nil
}

// prepare returns the size of the next step, reduced so that the step ends at the user's last edge. If no edges are
// left, it resolves the target user's conflicting votes.
func (u *userMerges) prepare(ctx context.Context, user likes.UserID, merge store.Erasure, limit int) (int, error) {
	if merge.Begun.IsZero() { // the merge has not begun, so pending log records may still add edges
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
