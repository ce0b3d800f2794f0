package postgres_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
)

func TestPollingANoteCostsOneStatement(t *testing.T) {
	t.Parallel()
	r := newRaw(t, containers.StartHostPostgres(t, "shared_preload_libraries=pg_stat_statements"))
	r.run(t, "create extension pg_stat_statements")
	read := func() string {
		note, err := r.Tables().Note(t.Context(), "polled")
		require.NoError(t, err)
		return note
	}
	require.NoError(t, r.Tables().SetNote(t.Context(), "polled", "text"))
	read()

	const polls = 200
	r.run(t, "select pg_stat_statements_reset()")
	for range polls {
		require.Equal(t, "text", read())
	}
	statements, err := r.Int(t.Context(), "select sum(calls)::bigint from pg_stat_statements")
	require.NoError(t, err)
	require.InEpsilon(t, polls, statements, 0.25)

	r.run(t, "drop table likectl_notes cascade")
	require.Empty(t, read())
}
