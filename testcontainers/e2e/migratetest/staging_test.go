package migratetest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	containers "likectl/testcontainers"
	"likectl/testcontainers/support/fleet"
)

// A database that is copied during a migration has its original's record, which leads to the original's keyspace.
func TestRollingBackACopyKeepsTheOriginalsKeyspace(t *testing.T) {
	const edges = 50
	original := atTier3(t)
	(&load{f: original}).seed(edges, 1, func(int) int { return items })
	original.do("start", original.to(4)...)
	require.NoError(t, original.servers[0].Stop())

	staging := original.copyAtTier3()
	rollback := staging.likectl.Command(t.Context(), append([]string{"migrate", "rollback", "--execute"}, staging.flags...)...)
	require.NoError(t, rollback.Start())
	fleet.Await(t, patience, func() error {
		record := staging.status().Record
		require.True(t, record.Active(), "the rollback has ended")
		if !strings.Contains(record.Progress.Problem, "is not emptied") {
			return fmt.Errorf("step %s: %+v", record.Step, record.Progress)
		}
		return nil
	})
	require.NoError(t, rollback.Process.Kill())
	require.Error(t, rollback.Wait())

	require.NoError(t, original.servers[0].Start(t.Context()))
	original.do("verify")
	require.EqualValues(t, edges, original.status().Record.Verified.Edges)
}

// copyAtTier3 returns a stopped service that differs only in its database, which is a copy.
func (f *fixture) copyAtTier3() *fixture {
	copied := newFixture(f.t)
	copied.name = f.name
	copied.dsn = containers.SharedPostgres(f.t).CopyDatabase(f.t, f.dsn)
	fleet.SecretOf(f.t, f.data(0)).CreateFolder(f.t, copied.data(0))
	copied.flags = []string{"--data", copied.data(0), "-c", copied.config(3)}
	return copied
}
