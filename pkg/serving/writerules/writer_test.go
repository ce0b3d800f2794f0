package writerules_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/serving/writerules"
)

func TestAVoteSharesItsCallWithItsClears(t *testing.T) {
	up, down := likes.ConfiguredCounter(10, false), likes.ConfiguredCounter(11, false)
	var calls []int
	w := writerules.Writer{Groups: writerules.Groups{up: {down}}, Next: func(_ context.Context, ms []likes.Mutation) []likes.Result {
		calls = append(calls, len(ms))
		return make([]likes.Result, len(ms))
	}}

	ms := make([]likes.Mutation, likes.MaxApply)
	for i := range ms {
		ms[i] = likes.Mutation{Op: likes.Set, Edge: likes.Edge{Counter: up, Item: likes.Item{Type: 1, ID: 1}, User: likes.UserID(1 + i)}}
	}
	ms[0].Edge.Counter = likes.Likes // the votes then start at odd places

	require.Len(t, w.Apply(t.Context(), ms), len(ms))
	require.Equal(t, []int{likes.MaxApply - 1, likes.MaxApply}, calls)
}
