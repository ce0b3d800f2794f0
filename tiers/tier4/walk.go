package tier4

import (
	"context"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"

	"likectl/pkg/likes"
	"likectl/pkg/store"
)

// WalkEdges implements [store.Walker]. It scans the counters in order and reads each counter's edges from the edge store.
// An item that has lost its counter is skipped until reconciliation restores the counter.
func (s *Store) WalkEdges(ctx context.Context, after likes.Edge, limit int) (page store.EdgePage, err error) {
	if err := store.CheckWalk(limit); err != nil {
		return page, err
	}
	if after.Item == (likes.Item{}) { // flush first, so that the scan includes every counted edge
		if _, err := s.Flush(ctx); err != nil {
			return page, err
		}
	}

	const most = 16 * parallel // maximum number of items per call; each item costs a query
	keys, err := s.keysAfter(ctx, store.KeyOf(after), most)
	if err != nil {
		return page, err
	}
	ended := len(keys) < most
	if after.Item != (likes.Item{}) {
		keys = slices.Insert(keys, 0, store.KeyOf(after))
	}

	for some := range slices.Chunk(keys, parallel) {
		rs := make([][]store.SlotEdge, len(some))
		more := make([]bool, len(some))
		group, ctx := errgroup.WithContext(ctx)
		for i, k := range some {
			var from likes.UserID
			if k == store.KeyOf(after) {
				from = after.User
			}
			group.Go(func() (err error) {
				rs[i], more[i], err = s.ledgers[0].byItem(ctx, k, from, limit)
				return err
			})
		}
		if err := group.Wait(); err != nil {
			return store.EdgePage{}, err
		}

		// Fill the page in key order.
		for i, k := range some {
			taken := rs[i][:min(len(rs[i]), limit)]
			page.Members = appendLiked(page.Members, taken)
			limit -= len(taken)
			if more[i] || limit == 0 {
				page.Next = taken[len(taken)-1].Edge
				return page, nil
			}
			page.Next = likes.Edge{Counter: k.Counter, Item: k.Item, User: math.MaxInt64}
		}
	}

	if ended {
		page.Next = likes.Edge{}
	}
	return page, nil
}
