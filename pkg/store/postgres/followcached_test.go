package postgres_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
)

// TestFollowCached: a command without a configured cache still writes dirty rows.
func TestFollowCached(t *testing.T) {
	r := newCached(t, containers.SharedPostgres(t))
	rows := func() int64 {
		n, err := r.Int(t.Context(), "select count(*) from cache_dirty")
		require.NoError(t, err)
		return n
	}

	command := config(r.dsn)
	command.FollowCached = true
	require.NoError(t, commit(t.Context(), openBy(t, command), like(1, 1)))
	require.Zero(t, rows(), "there has never been a cache")

	require.NoError(t, r.Clean(t.Context(), []int64{marked(t, r, like(1, 2))}))
	require.Zero(t, rows())
	require.NoError(t, commit(t.Context(), openBy(t, command), like(1, 3)))
	require.EqualValues(t, 1, rows(), "there has been one, although it knows everything by now")
}
