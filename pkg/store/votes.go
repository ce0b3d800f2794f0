package store

import (
	"context"
	"slices"

	"likectl/pkg/likes"
)

type votesKey struct{}

// WithVotes tells [Users.StepErase] which counters belong to exclusive groups. Stores know nothing else about groups.
func WithVotes(ctx context.Context, counters []likes.Counter) context.Context {
	return context.WithValue(ctx, votesKey{}, counters)
}

// Votes returns the counters that were passed to [WithVotes].
func Votes(ctx context.Context) []likes.Counter {
	counters, _ := ctx.Value(votesKey{}).([]likes.Counter)
	return counters
}

// Union combines the registers that two merged users have for one counter and item.
func Union(ctx context.Context, c likes.Counter, a, b likes.Register) likes.Register {
	if slices.Contains(Votes(ctx), c) {
		return a.UnionVote(b)
	}
	return a.Union(b)
}
