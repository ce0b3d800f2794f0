package tier2

import (
	"context"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	"likectl/pkg/store/fold"
)

// edgeReader reads the edges of many users at once. See [store.Ledger].
type edgeReader interface {
	EdgesAt(ctx context.Context, topic string, edges []likes.Edge, partitions []int, out []store.EdgeAt) error
}

// keepLikedAt gives each spooled like that repeats a stored one the stored time.
func (s *Service) keepLikedAt(ctx context.Context, ops []likes.Mutation) error {
	if s.stored == nil {
		return nil
	}
	var suspects []likes.Edge
	for _, m := range ops {
		if m.Op == likes.Set {
			suspects = append(suspects, m.Edge)
		}
	}
	times, err := fold.RepeatTimes(ops, suspects, func(edges []likes.Edge, out []store.EdgeAt) error {
		return s.primaryBreaker.Do(ctx, func(ctx context.Context) error { return s.stored.EdgesAt(ctx, "", edges, make([]int, len(edges)), out) })
	})
	if err != nil { // hide the error's kind, so that the operations stay in the spool
		return likes.Errorf(likes.ErrUnavailable, "keep the times of repeated likes: %s", err.Error())
	}
	for i, m := range ops {
		if at, ok := times[m.Edge]; ok && m.Op == likes.Set && m.Cause == likes.ByRequest {
			ops[i].LikedAt = at
		}
	}
	return nil
}
