package containers

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

func TestAServerOfThePoolIsOnePackagesAtATimeAndHandedOnEmpty(t *testing.T) {
	NeedsDocker(t)
	pool, k := t.TempDir(), sharedPostgres("postgres")
	first, err := k.lease(t.Context(), pool)
	require.NoError(t, err)
	first.exec(t, "CREATE DATABASE left_behind")
	other, err := freeSlot(pool, k.name)
	require.NoError(t, err)
	require.NotEqual(t, first.slot.Name(), other.Name())
	require.NoError(t, other.Close())

	live.drop(first.Container)
	require.NoError(t, first.handOver())
	require.NoError(t, first.slot.Close()) // as the end of its process does
	next, err := k.lease(t.Context(), pool)
	require.NoError(t, err)
	defer func() { require.NoError(t, next.remove()) }()
	require.Equal(t, first.Addr(), next.Addr())
	require.True(t, next.onHost, "or healing it would flush the machine's own firewall")
	require.ErrorContains(t, onPostgres(t.Context(), next.DSN("left_behind"), func(*pgx.Conn) error { return nil }), "does not exist")
}
