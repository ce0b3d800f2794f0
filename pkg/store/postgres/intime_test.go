package postgres_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

// TestWhatWasGivenUpDoesNotComeBack checks that a delayed like whose sender has timed out does not undo a later
// unlike.
func TestWhatWasGivenUpDoesNotComeBack(t *testing.T) {
	server := containers.SharedPostgres(t)
	r := newRaw(t, server)
	proxy := containers.NewProxy(t, server.Addr())
	c := config(strings.Replace(r.dsn, server.Addr(), proxy.Addr(), 1) + "&application_name=slow")
	c.MaxConns = 1
	slow, err := postgres.Open(t.Context(), c)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, slow.Close()) })
	require.NoError(t, commit(t.Context(), slow, like(1, 1)), "in time it is applied")

	proxy.DelayRequests(t, time.Second)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, commit(ctx, slow, like(1, 1)), likes.ErrUncertain)
	unlike := like(1, 1)
	unlike.Liked = false
	require.NoError(t, commit(t.Context(), r, unlike))
	requireUnlikedAfter(t, r, unlike.Edge, "application_name = 'slow'")
}

// TestWhatWaitedPastItsTimeDoesNotComeBack: a batch starts in time, waits for a lock, and loses its connection. It
// must not overwrite a later acknowledged write to its second edge.
func TestWhatWaitedPastItsTimeDoesNotComeBack(t *testing.T) {
	server := containers.SharedPostgres(t)
	r := newRaw(t, server)
	proxy := containers.NewProxy(t, server.Addr())
	c := config(strings.Replace(r.dsn, server.Addr(), proxy.Addr(), 1) + "&application_name=cut")
	c.MaxConns, c.StatementTimeout = 1, time.Minute
	cut := openBy(t, c)
	require.NoError(t, commit(t.Context(), cut, like(1, 1)))
	holder, err := connect(t, r.dsn).Begin(t.Context())
	require.NoError(t, err)
	_, err = holder.Exec(t.Context(), "select from edges where item_id = 1 for update")
	require.NoError(t, err)

	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- commit(ctx, cut, like(1, 1), like(2, 2)) }()
	awaitLocks(t, r, 1)
	proxy.BlackHole(t)
	require.ErrorIs(t, <-done, likes.ErrUncertain)
	unlike := like(2, 2)
	unlike.Liked = false
	require.NoError(t, commit(t.Context(), r, unlike))
	require.NoError(t, holder.Rollback(t.Context()))
	requireUnlikedAfter(t, r, unlike.Edge, "application_name = 'cut' and state = 'active'")
}

// requireUnlikedAfter waits until no session meets a condition on pg_stat_activity, and requires
// that what they ran has not undone the unlike of an edge.
func requireUnlikedAfter(t *testing.T, r raw, e likes.Edge, sessions string) {
	t.Helper()
	poll(t, "no session has "+sessions, func() bool {
		n, err := r.Int(t.Context(), "select count(*) from pg_stat_activity where datname = current_database() and "+sessions)
		require.NoError(t, err)
		return n == 0
	})
	out := make([]likes.Register, 1)
	require.NoError(t, r.Registers(t.Context(), e.Counter, e.User, []likes.Item{e.Item}, out))
	require.False(t, out[0].Liked, "the unlike was answered last")
	requireExact(t, r)
}

// TestAServerClockThatJumpsCostsARepeat: the estimate of the server's clock is
// far behind, as after a fail-over or a step of the clock.
func TestAServerClockThatJumpsCostsARepeat(t *testing.T) {
	r := newRaw(t, containers.SharedPostgres(t))
	postgres.SetServerClock(r.Store, time.Now().Add(-time.Hour))
	require.NoError(t, commit(t.Context(), r, like(1, 1)))
	require.NoError(t, commit(t.Context(), r, like(2, 1)))
	requireExact(t, r)
}
