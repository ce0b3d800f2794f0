package postgres_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/likes"
	"likectl/pkg/store"
	containers "likectl/testcontainers"
)

func TestStanding_NamesTheDatabaseAndItsLastErasure(t *testing.T) {
	r, ctx := newRaw(t, containers.SharedPostgres(t)), t.Context()
	last, err := r.Standing(ctx)
	require.NoError(t, err)
	for _, user := range []likes.UserID{1, 2} {
		require.NoError(t, r.BeginErase(ctx, []likes.UserID{user}, 0))
		for e := (store.Erasure{}); e.Finished.IsZero(); {
			e, err = r.StepErase(ctx, user, 100)
			require.NoError(t, err)
		}
		now, err := r.Standing(ctx)
		require.NoError(t, err)
		require.Greater(t, now.Erased, last.Erased)
		require.Equal(t, last.Database, now.Database)
		last = now
	}
	other, err := newRaw(t, containers.SharedPostgres(t)).Standing(ctx)
	require.NoError(t, err)
	require.NotEqual(t, last.Database, other.Database)
}
