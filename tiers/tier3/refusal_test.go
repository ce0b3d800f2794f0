package tier3

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/base/breaker"
	"likectl/pkg/likes"
)

// A refusal that passed for a failed write would suspend the probes that close the breaker, again with every retry.
func TestAWindowWithRepeatsReportsTheBreakersRefusal(t *testing.T) {
	down := func(context.Context) error { return likes.ErrUnavailable }
	database, err := breaker.NewBackend(breaker.BackendConfig{
		Name: "postgres", Role: breaker.Primary, Means: "likes wait", Policy: breaker.CounterDBPolicy(), Probe: down,
	})
	require.NoError(t, err)
	for database.Up() {
		require.Error(t, database.Do(t.Context(), down))
	}
	w := &window{applier: &applier{}}
	w.breaker = database
	w.ops = []likes.Mutation{{Op: likes.Set, Edge: likes.Edge{Counter: likes.Likes, Item: likes.Item{Type: 1, ID: 1}, User: 1}}}
	w.unread = []int{0}
	require.True(t, breaker.Refused(w.correctUnread(t.Context())))
}
