package tiertest

import (
	"context"
	"fmt"

	"likectl/pkg/base/retry"
	"likectl/pkg/likes"
)

// On a busy machine a backend can time out, giving an error or a stale result. These helpers retry until the result is
// fresh.

// ReadCounts reads the counts of items in one call.
func ReadCounts(ctx context.Context, s likes.Service, c likes.Counter, items ...likes.Item) (counts []likes.Count, err error) {
	err = retry.Do(ctx, func() error {
		counts = s.Counts(ctx, c, items, nil)
		if len(counts) != len(items) {
			return fmt.Errorf("%d counts of %d items", len(counts), len(items))
		}
		for i, n := range counts {
			if n.Err != nil {
				return n.Err
			}
			if n.Source == likes.FromStale {
				return likes.Errorf(likes.ErrUnavailable, "the count of %v is the last known one", items[i])
			}
		}
		return nil
	})
	return counts, err
}

// ReadEdges reads in one call whether a user likes items.
func ReadEdges(ctx context.Context, s likes.Service, c likes.Counter, user likes.UserID, items ...likes.Item) (members []likes.Membership, err error) {
	err = retry.Do(ctx, func() error {
		members = s.Has(ctx, c, user, items, nil)
		if len(members) != len(items) {
			return fmt.Errorf("%d memberships of %d items", len(members), len(items))
		}
		for i, m := range members {
			if m.Err != nil {
				return m.Err
			}
			if m.Stale {
				return likes.Errorf(likes.ErrUnavailable, "whether user %d likes %v is the last known state", user, items[i])
			}
		}
		return nil
	})
	return members, err
}
