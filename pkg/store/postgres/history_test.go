package postgres_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"likectl/pkg/store/postgres"
	containers "likectl/testcontainers"
)

func TestAReadOnlyStartLeavesNoConnectionInTheOldEpoch(t *testing.T) {
	server := containers.StartPostgres(t)
	dsn := server.DSN("postgres")
	_, err := postgres.SchemaUp(t.Context(), dsn)
	require.NoError(t, err)
	s := open(t, dsn)
	before := epochOf(t, s, like(1, 1))
	_, err = server.Exec(t.Context(), "psql", "-U", "postgres", "-c", "alter system set default_transaction_read_only = on")
	require.NoError(t, err)
	server.Kill(t)
	server.Start(t)
	poll(t, "a read succeeds", func() bool {
		_, err := s.Now(t.Context())
		return err == nil
	})

	_, err = server.Exec(t.Context(), "psql", "-U", "postgres", "-c", "alter system reset default_transaction_read_only", "-c", "select pg_reload_conf()")
	require.NoError(t, err)
	poll(t, "the server takes writes", func() bool { return s.ProbeWrite(t.Context()) == nil })
	after := epochOf(t, open(t, dsn), like(2, 1))
	require.Greater(t, after, before)
	require.Equal(t, after, epochOf(t, s, like(3, 1)))
}
